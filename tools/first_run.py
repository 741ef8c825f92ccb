"""Run the first scenario, and copy its output into the tutorial: `python -m tools.first_run`."""

import os
import re
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

ROOT = Path(__file__).resolve().parents[1]

VARIED = "--vary=compute.stragglers.0.factor=1,5,20"


def printed_paragraphs(out: str, *options: str) -> list[str]:
    command = [sys.executable, "-m", "gossim", "run", "scenarios/straggler.yaml", f"--out={out}", *options]
    printed = subprocess.check_output(command, cwd=ROOT, env=os.environ | {"COLUMNS": "80"}, encoding="utf-8")
    return printed.split("\n\n")


def replace_outputs(name: str, *outputs: list[str]) -> None:
    """Replace the blocks of text in a page, each by some paragraphs."""
    blocks = (f"```text\n{text}\n```" for text in map("\n\n".join, outputs))
    page = (ROOT / name).read_text(encoding="utf-8")
    (ROOT / name).write_text(re.sub(r"(?s)```text\n.*?```", lambda _: next(blocks), page), encoding="utf-8")


def main() -> None:
    with TemporaryDirectory() as out:
        plain = printed_paragraphs(f"{out}/plain", "--jobs=1")
        varied = printed_paragraphs(f"{out}/varied", VARIED)
        by_weight = printed_paragraphs(f"{out}/varied", VARIED, "--metric=largest_alpha")
    replace_outputs("docs/tutorials/first_run.md", plain[:3], varied[:3], by_weight[:1])


if __name__ == "__main__":
    main()
