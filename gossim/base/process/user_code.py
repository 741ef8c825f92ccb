"""Tell the user's code from that of libraries, and find the members of its classes and the values of its globals.

No answer may depend on where packages are installed, or on the version of Python.
"""

from __future__ import annotations

import os
import re
import sys
import sysconfig
import types
from collections.abc import Mapping
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import Any

GOSSIM_FOLDER = os.path.join(Path(__file__).parents[2], "")

_LIBRARIES = (GOSSIM_FOLDER, os.path.join(sysconfig.get_path("stdlib"), ""))
_REAL_LIBRARIES = tuple(os.path.join(os.path.realpath(folder), "") for folder in _LIBRARIES)
_SYSTEM = (*_LIBRARIES, "/proc/", "/sys/", "/dev/", "<")
_INSTALLED_OR_GENERATED = re.compile(r"[/\\]((site|dist)-packages|__pycache__|torchinductor_|_remote_module_)")

_NEVER_USERS = {"gossim", "numpy", "pandas", "pydantic", "pydantic_core", "scipy", "simpy", "torch"}
"""The packages that algorithms and models are built on. `pip install --target` may have put them into any folder."""

_LAZY_ANNOTATIONS = {"__annotate__", "__annotate_func__", "__annotations_cache__"}  # since Python 3.14
_ADDED_BY_PYTHON = {"__dict__", "__weakref__", "__slotnames__", "__firstlineno__", "_abc_impl", *_LAZY_ANNOTATIONS}
_ADDED_BY_PYDANTIC = {"model_config", "model_fields", "model_computed_fields"}

_LAZY_IMPORT = getattr(types, "LazyImportType", None)  # since Python 3.15


@lru_cache(maxsize=2**14)
def is_users_file(file: str) -> bool:
    """Return whether a file belongs neither to Python, nor to gossim, nor to an installed package."""
    if file.startswith(_SYSTEM) or _INSTALLED_OR_GENERATED.search(file):
        return False
    return not (os.path.isabs(file) and os.path.realpath(file).startswith(_REAL_LIBRARIES))


def is_users_module(name: str) -> bool:
    """Return whether an imported module is the script, a notebook, or one of the user's files."""
    module = sys.modules.get(name)
    file = getattr(module, "__file__", None)
    if module is not None and file is None and getattr(module, "__spec__", None) is None:
        return "." not in name  # it was made at run time, as the module of a notebook is
    return name == "__main__" or bool(file and is_users_file(file) and name.partition(".")[0] not in _NEVER_USERS)


def members_of(cls: type) -> dict[str, Any]:
    """Return the attributes that a class itself defines, without the bookkeeping of Python and pydantic."""
    added = _ADDED_BY_PYTHON
    if hasattr(cls, "__pydantic_fields__"):
        added = added | _ADDED_BY_PYDANTIC
    return {name: member for name, member in vars(cls).items() if name not in added}


def global_value(variables: Mapping[str, Any], name: str, default: Any = None) -> Any:
    """Return one of the global `variables` as code would see it, for which a `lazy import` is carried out."""
    value = variables.get(name, default)
    if type(value) is _LAZY_IMPORT:
        with suppress(Exception):  # the code may never use the name, and gets the error itself if it does
            return value.resolve()
    return value
