"""Run the first scenario, and copy its output into the README and the tutorial: `python -m tools.first_run`."""

import os
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

ROOT = Path(__file__).resolve().parents[1]

PARAGRAPHS = {"README.md": 2, "docs/tutorials/first_run.md": 3}
"""How many paragraphs of the output each page shows. They are the answer, the table and its notes."""


def main() -> None:
    with TemporaryDirectory() as out:
        command = [sys.executable, "-m", "gossim", "run", "scenarios/straggler.yaml", "--jobs=1", f"--out={out}"]
        printed = subprocess.check_output(command, cwd=ROOT, env=os.environ | {"COLUMNS": "80"}, encoding="utf-8")

    for name, count in PARAGRAPHS.items():
        before, rest = (ROOT / name).read_text(encoding="utf-8").split("```text\n")
        after = rest.partition("```")[2]
        shown = "\n\n".join(printed.split("\n\n")[:count])
        (ROOT / name).write_text(f"{before}```text\n{shown}\n```{after}", encoding="utf-8")


if __name__ == "__main__":
    main()
