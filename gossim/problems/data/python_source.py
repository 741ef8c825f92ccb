"""Source code of Python's standard library, as a text corpus that needs no download."""

from __future__ import annotations

import sysconfig
from importlib.machinery import PathFinder
from pathlib import Path
from typing import ClassVar, Literal

import numpy as np

from ...base.errors import InputError
from ._bytes import BytesSpec, windows
from ._dataset import Dataset


class PythonSource(BytesSpec):
    """About 700,000 bytes of source code from Python's standard library; the text depends on the Python version.

    The text concatenates argparse, ast, configparser, difflib, fractions, functools, heapq, random, shutil, statistics,
    tempfile, textwrap and threading, from the Python installation that runs gossim. The run's `manifest.json` records
    the SHA-256 of each file. The last 20%, mostly tempfile, textwrap and threading, is the test split.
    """

    MODULES: ClassVar[tuple[str, ...]] = (
        "argparse",
        "ast",
        "configparser",
        "difflib",
        "fractions",
        "functools",
        "heapq",
        "random",
        "shutil",
        "statistics",
        "tempfile",
        "textwrap",
        "threading",
    )
    name: Literal["python_source"] = "python_source"

    def files(self) -> dict[str, Path]:
        folder = sysconfig.get_path("stdlib")
        specs = {module: PathFinder.find_spec(module, [folder]) for module in self.MODULES}
        return {
            f"python_source/{module}.py": Path(spec.origin) for module, spec in specs.items() if spec and spec.origin
        }

    def text(self) -> bytes:
        """Return the concatenated files."""
        files = self.files()
        try:
            return b"".join(files[f"python_source/{module}.py"].read_bytes() for module in self.MODULES)
        except (KeyError, OSError) as error:
            raise InputError(
                f"problem.data = python_source: this Python installation lacks the source of a module ({error}); use "
                "`name: text` with a text file"
            ) from None

    def load(self) -> Dataset:
        return windows("problem.data = python_source", np.frombuffer(self.text(), np.uint8), self.context)
