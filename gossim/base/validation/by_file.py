"""Registries built from a package with one class per module. New modules are discovered automatically."""

from __future__ import annotations

import importlib
import pkgutil
from collections.abc import Iterable
from functools import cache
from typing import TypeVar

from .fields import Frozen

Class = TypeVar("Class", bound=Frozen)


def classes_by_file(package: str, path: Iterable[str], kind: type[Class]) -> dict[str, type[Class]]:
    """Return the class that each module of a package defines, keyed by module name.

    The default of the class's `name` field must equal the module name. Modules whose names begin with an underscore are
    skipped.

    Args:
        package: The package's `__name__`.
        path: Its `__path__`.
        kind: The common base class.

    Raises:
        ImportError: If a module does not define such a class.
    """
    names = sorted(file.name for file in pkgutil.iter_modules(path) if not file.name.startswith("_"))
    return {name: class_in_file(f"{package}.{name}", kind) for name in names}


@cache
def class_in_file(module_name: str, kind: type[Class]) -> type[Class]:
    """Return the subclass of `kind` whose `name` equals the module's name. Raises ImportError if none exists."""
    module = importlib.import_module(module_name)
    name = module_name.rpartition(".")[2]
    for value in vars(module).values():
        if isinstance(value, type) and issubclass(value, kind) and value.model_fields["name"].default == name:
            return value
    base = kind.__name__
    raise ImportError(f"{module.__file__} must define a subclass of {base} with the name '{name}', like the file")
