"""Carries the classes and functions of a notebook's cells to other processes, which cannot import them."""

from __future__ import annotations

import pickle
import re
import sys
from collections.abc import Mapping
from typing import Any

from ..errors import InputError, told
from .code_hashes import is_in_no_file


def packed_code(*scenarios: Mapping[str, Any]) -> bytes:
    """Return what these scenarios name in `__main__`, with all that it uses; nothing if that is a script.

    Raises:
        InputError: If it uses something that cannot be copied, such as an open connection.
    """
    names = set(re.findall(r"'__main__:(\w+)'", repr(scenarios))) if is_in_no_file("__main__") else set()
    if not names:
        return b""
    import cloudpickle

    typed = vars(sys.modules["__main__"])
    try:
        return bytes(cloudpickle.dumps({name: typed[name] for name in sorted(names & typed.keys())}))
    except Exception as error:  # a user's object may raise anything
        named = ", ".join(sorted(names))
        raise InputError(f"{named}: cannot be sent to other processes: {told(error)}; use jobs=1") from None


def define_code(packed: bytes) -> None:
    """Give this process what the one that started it has packed."""
    if packed:
        vars(sys.modules["__main__"]).update(pickle.loads(packed))
