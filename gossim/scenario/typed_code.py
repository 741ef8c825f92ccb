"""Transfer of classes and functions defined in a notebook or script to worker processes.

Those processes cannot import notebook cells, and importing a script skips its `if __name__ == "__main__":` block.
"""

from __future__ import annotations

import pickle
import re
import sys
from collections.abc import Mapping
from typing import Any

from ..errors import InputError, error_line
from ..process.copies import COPIES, SUFFIX, define_copies
from .code_hashes import is_interactive
from .scenario import Scenario
from .warnings import log_warnings


def packed_code(scenario: Mapping[str, Any]) -> bytes:
    """Serialize the objects in `__main__` and the copied objects that a scenario names, with all that they use.

    Raises:
        InputError: If a notebook cell uses an object that cannot be pickled, such as an open connection.
    """
    text = repr(scenario)
    copies = {name: _packed_copy(name) for name in COPIES if repr(name) in text}
    typed = _packed_main({name for name in re.findall(r"'__main__:(\w+)'", text) if f"__main__:{name}" not in copies})
    return pickle.dumps((typed, copies)) if typed or copies else b""


def _packed_copy(name: str) -> bytes:
    from ..process.pickles import dumps  # imports cloudpickle

    try:
        return dumps(COPIES[name]())
    except Exception as error:  # a user's object may raise anything
        raise InputError(f"{name}: cannot be sent to other processes: {error_line(error)}; use jobs=1") from None


def _packed_main(names: set[str]) -> bytes:
    if not names:
        return b""
    from ..process.pickles import dumps  # imports cloudpickle

    namespace = vars(sys.modules["__main__"])
    try:
        return dumps({name: namespace[name] for name in sorted(names & namespace.keys())})
    except Exception as error:  # a user's object may raise anything
        named = ", ".join(sorted(names))
        if not is_interactive("__main__"):
            rule = "so they import the script and miss any changes made at run time"
            log_warnings([f"{named}: cannot be sent to other processes ({error_line(error)}), {rule}"])
            return b""
        raise InputError(f"{named}: cannot be sent to other processes: {error_line(error)}; use jobs=1") from None


def define_code(packed: bytes) -> None:
    """Define the objects from the parent process's `packed_code` in this process."""
    if not packed:
        return
    typed, copies = pickle.loads(packed)
    define_copies(copies)
    if typed:
        vars(sys.modules["__main__"]).update(pickle.loads(typed))


def reject_redefined_classes(scenario: Scenario) -> None:
    """Raise InputError if an algorithm's name now refers to a different class, which other processes would use."""
    for arm in scenario.arms.values():
        module, _, name = SUFFIX.sub("", arm.algorithm.name).partition(":")
        classes = type(arm.algorithm).__mro__  # a copy of a built-in algorithm runs as a subclass with another `name`
        if module == "__main__" and getattr(sys.modules[module], name, None) not in classes:
            raise InputError(f"{name}: was redefined after the scenario was created; create the scenario again")
