"""Carries the classes and functions of a notebook or script to other processes.

These cannot import cells, and would import a script without what it does under `if __name__ == "__main__":`.
"""

from __future__ import annotations

import pickle
import re
import sys
from collections.abc import Mapping
from typing import Any

from ..errors import InputError, error_line
from .code_hashes import is_in_no_file
from .scenario import Scenario
from .warnings import log_warnings


def packed_code(scenario: Mapping[str, Any]) -> bytes:
    """Return what a scenario names in `__main__`, with all that it uses.

    Raises:
        InputError: If a cell uses something that cannot be copied, such as an open connection.
    """
    names = set(re.findall(r"'__main__:(\w+)'", repr(scenario)))
    if not names:
        return b""
    import cloudpickle

    typed = vars(sys.modules["__main__"])
    try:
        return bytes(cloudpickle.dumps({name: typed[name] for name in sorted(names & typed.keys())}))
    except Exception as error:  # a user's object may raise anything
        named = ", ".join(sorted(names))
        if not is_in_no_file("__main__"):
            rule = "so they import the script, without what it has changed since"
            log_warnings([f"{named}: cannot be sent to other processes ({error_line(error)}), {rule}"])
            return b""
        raise InputError(f"{named}: cannot be sent to other processes: {error_line(error)}; use jobs=1") from None


def define_code(packed: bytes) -> None:
    """Give this process what the one that started it has packed."""
    if packed:
        vars(sys.modules["__main__"]).update(pickle.loads(packed))


def reject_redefined_classes(scenario: Scenario) -> None:
    """Raise InputError if other processes would find another class by the name of an algorithm."""
    for arm in scenario.arms.values():
        module, _, name = arm.algorithm.name.partition(":")
        if module == "__main__" and getattr(sys.modules[module], name, None) is not type(arm.algorithm):
            raise InputError(f"{name}: was defined again after the scenario was made; make the scenario again")
