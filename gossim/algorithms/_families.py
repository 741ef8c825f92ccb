"""The import path of the family classes in the examples of earlier releases."""

from ..compat.families import *  # noqa: F403
