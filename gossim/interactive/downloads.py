"""Download what the page needs to run code, in pinned versions: Pyodide and the editor with npm, and wheels with pip.

Both clients use the registries for which they are configured. A file is used only if its SHA-256 hash matches.
"""

from __future__ import annotations

import hashlib
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

import pooch

from ..base.errors import InputError
from ..base.files.atomic import atomic_path, make_folder

PYTHON = "3.14"
PLATFORMS = ("pyemscripten_2026_0_wasm32", "manylinux2014_x86_64")
"""PyYAML has no wheel for the browser. Its Python modules are taken from the wheel for Linux."""


class Pin(NamedTuple):
    """A package, its file in the registry, the hash of that file, and its license as an SPDX expression."""

    name: str
    version: str
    file: str
    sha256: str
    license: str

    @property
    def path(self) -> Path:
        """The place of the file in the cache, which `GOSSIM_PLAYGROUND_CACHE` can move."""
        return Path(os.environ.get("GOSSIM_PLAYGROUND_CACHE") or pooch.os_cache("gossim") / "playground") / self.file

    def matches(self, path: Path) -> bool:
        """Return whether `path` is the pinned file."""
        return path.is_file() and hashlib.sha256(path.read_bytes()).hexdigest() == self.sha256


PYODIDE = Pin(
    "pyodide",
    "314.0.8",
    "pyodide-314.0.8.tgz",
    "9a52704e0ae5b07aaacb8e4fed9f1658e8024694a078695ea45ac79dee4cefcb",
    "MPL-2.0 AND PSF-2.0",
)

EDITOR = Pin(
    "prism-code-editor",
    "5.4.0",
    "prism-code-editor-5.4.0.tgz",
    "b735273a0e5aeed63492d0e2a18d75e7e72ccbb960e25b55d75fc4be3eddffa2",
    "MIT",
)

FROM_NPM = (PYODIDE, EDITOR)

WHEELS = (
    Pin(
        "annotated_types",
        "0.8.0",
        "annotated_types-0.8.0-py3-none-any.whl",
        "f072f4d804ea359e4eaf198b1af7a8b0943881a87f31bb764f8bf219bb9419e0",
        "MIT",
    ),
    Pin(
        "networkx",
        "3.6.1",
        "networkx-3.6.1-py3-none-any.whl",
        "d47fbf302e7d9cbbb9e2555a0d267983d2aa476bac30e90dfbe5669bd57f3762",
        "BSD-3-Clause",
    ),
    Pin(
        "numpy",
        "2.6.0rc1",
        "numpy-2.6.0rc1-cp314-cp314-pyemscripten_2026_0_wasm32.whl",
        "e716de8a724cf127b8a0accf200d13cc1f985021dfa99894085ea60c16755da8",
        "BSD-3-Clause AND 0BSD AND MIT AND Zlib AND CC0-1.0",
    ),
    Pin(
        "pydantic",
        "2.14.4",
        "pydantic-2.14.4-py3-none-any.whl",
        "653a2ad9f6d8858529c77c72717d0ea991d6c6837fe683246b2f4b2bbfc3fadc",
        "MIT",
    ),
    Pin(
        "pydantic_core",
        "2.50.5",
        "pydantic_core-2.50.5-cp314-cp314-pyemscripten_2026_0_wasm32.whl",
        "b2910ec0fa5aeb9bef70156f2b79f4783978fdcfaa7b2f1b5d1814458d2e79a1",
        "MIT",
    ),
    Pin(
        "pyyaml",
        "6.0.3",
        "pyyaml-6.0.3-cp314-cp314-manylinux2014_x86_64.manylinux_2_17_x86_64.manylinux_2_28_x86_64.whl",
        "c458b6d084f9b935061bc36216e8a69a7e293a2f1e68bf956dcd9e6cbcd143f5",
        "MIT",
    ),
    Pin(
        "simpy",
        "4.1.2",
        "simpy-4.1.2-py3-none-any.whl",
        "43071f84b6512c9b4fcb33ef057f240ccb1d1f3b263f9b4f9229d072e310b372",
        "MIT",
    ),
    Pin(
        "typing_extensions",
        "4.16.0",
        "typing_extensions-4.16.0-py3-none-any.whl",
        "481caa481374e813c1b176ada14e97f1f67a4539ce9cfeb3f350d78d6370c2e8",
        "PSF-2.0",
    ),
    Pin(
        "typing_inspection",
        "0.4.5",
        "typing_inspection-0.4.5-py3-none-any.whl",
        "bc210535442b39e1bf2805e0c7a17dfd6a4ace760c84c7f7d16245d23a6b1c39",
        "MIT",
    ),
)


def is_downloaded() -> bool:
    """Return whether the cache has every pinned file."""
    return all(pin.matches(pin.path) for pin in (*FROM_NPM, *WHEELS))


def download() -> None:
    """Download the files that the cache lacks.

    Raises:
        InputError: If npm is not installed, a client fails, or a file has another hash.
    """
    missing = [pin for pin in (*FROM_NPM, *WHEELS) if not pin.matches(pin.path)]
    wheels = [f"{pin.name}=={pin.version}" for pin in missing if pin in WHEELS]
    packages = [f"{pin.name}@{pin.version}" for pin in missing if pin in FROM_NPM]
    with tempfile.TemporaryDirectory() as folder:
        if packages:
            npm = shutil.which("npm")
            if npm is None:
                raise InputError(
                    "the playground needs npm, which comes with Node.js, to download Pyodide and its editor"
                )
            _call([npm, "pack", "--ignore-scripts", *packages], folder)
        if wheels:
            target = [f"--python-version={PYTHON}", *(f"--platform={platform}" for platform in PLATFORMS)]
            _call(
                [sys.executable, "-m", "pip", "download", "--no-deps", "--only-binary=:all:", *target, *wheels], folder
            )
        for pin in missing:
            _store(pin, Path(folder) / pin.file)


def _call(command: list[str], folder: str) -> None:
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    if done.returncode:
        raise InputError(f"{' '.join(command)} failed:\n{done.stderr[-2000:].strip()}")


def _store(pin: Pin, downloaded: Path) -> None:
    if not pin.matches(downloaded):
        raise InputError(f"{pin.file}: the registry did not give a file with the SHA-256 hash {pin.sha256}")
    make_folder(pin.path.parent)
    with atomic_path(pin.path) as temporary:
        shutil.copyfile(downloaded, temporary)
