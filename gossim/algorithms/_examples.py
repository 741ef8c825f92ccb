"""The example in the docstring of a built-in algorithm."""

from __future__ import annotations

import re
import textwrap
from typing import Any

from ..base.files import yaml12
from ._base import Algorithm


def example_arm(algorithm: type[Algorithm]) -> dict[str, Any]:
    """Return the sections of an arm that runs this algorithm, with a value for each required hyperparameter."""
    example = re.search(r" *algorithm:.*?\n\n", algorithm.__doc__ or "", re.DOTALL)
    assert example is not None
    return dict(yaml12.read(textwrap.dedent(example[0])))
