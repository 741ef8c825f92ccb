"""Files that scenarios name."""

from __future__ import annotations

import hashlib
import json
from pathlib import Path

from gossim.base.files import yaml12


def sha256(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def written(folder: Path, files: dict[str, str]) -> dict[str, str]:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return {name: sha256(text) for name, text in files.items()}


def of_earlier_version(run: Path, *newer: str) -> None:
    """Change a run directory into one of a version that did not have the tables `newer`."""
    manifest = json.loads((run / "manifest.json").read_text())
    del manifest["recorded"], manifest["files"]
    (run / "manifest.json").write_text(json.dumps(manifest))
    for name in newer:
        (run / f"{name}.parquet").unlink()


def read_yaml(text):
    """Parse a string as a scenario file would be parsed: `1e5` is a number."""
    return yaml12.read(text)


def write_yaml(data):
    return yaml12.write(data)


def write_manifest(run, manifest):
    """Replace the manifest of a run in one step."""
    (run / "draft").write_text(json.dumps(manifest))
    (run / "draft").replace(run / "manifest.json")


def hidden_files(folder):
    """Return the hidden files below a folder, such as drafts and locks, apart from gossim's records."""
    return [path for path in folder.rglob(".*") if path.name != ".gossim-written"]
