"""The example files of the manual."""

import shutil
from pathlib import Path

from support.commands import ROOT

EXAMPLES = ROOT / "docs" / "examples"


def copy_examples(folder: Path, *names: str) -> None:
    for name in names:
        shutil.copy(EXAMPLES / name, folder)
