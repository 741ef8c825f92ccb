"""Finds the words of tools/words_to_avoid.txt in what people read: pages, comments, docstrings and texts."""

from __future__ import annotations

import io
import re
import sys
import tokenize
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).parents[1]
WORDS = ROOT / "tools" / "words_to_avoid.txt"

READ = (
    *(f"{folder}/**/*.py" for folder in ("gossim", "tests", "benchmarks", "analysis", "tools")),
    *("docs/**/*.md", "README.md", "CONTRIBUTING.md", "CHANGELOG.md", "*/README.md"),
    *("scenarios/*.yaml", "analysis/*.ipynb"),
)
PROSE = {tokenize.COMMENT, tokenize.STRING, getattr(tokenize, "FSTRING_MIDDLE", tokenize.STRING)}


def avoided(text: str) -> dict[str, str]:
    """Return the words of each line `words -> better` of a list, with what is better."""
    lines = [line.partition(" -> ") for line in text.splitlines() if line and not line.startswith("#")]
    return {words: better for words, _, better in lines}


def pattern_of(words: str) -> re.Pattern[str]:
    gap = r"\s+(?:# )?"  # also from one line to the next
    return re.compile(rf"\b{words.replace(' ', gap)}\b", re.IGNORECASE)


def only_words(text: str) -> str:
    """Return the words of a text in lower case, each between spaces."""
    return " ".join(["", *re.findall(r"\w+", text.lower()), ""])


def prose(path: Path) -> Iterator[tuple[int, str]]:
    """Yield the first line number and the text of each piece of prose: all of a page; of Python, comments and texts."""
    text = path.read_text(encoding="utf-8")
    if path.suffix != ".py":
        yield 1, text
        return
    for token in tokenize.generate_tokens(io.StringIO(text).readline):
        if token.type in PROSE:
            # What stands in braces is a name, not prose.
            yield token.start[0], re.sub(r"\{[^{}\n]*\}", "{}", token.string)


def findings(path: Path, words: dict[str, str]) -> Iterator[str]:
    """Yield `file:line: 'words': rather ...` for each place in `path`."""
    whole = only_words(path.read_text(encoding="utf-8"))
    suspects = {pattern_of(phrase): better for phrase, better in words.items() if only_words(phrase) in whole}
    if not suspects:  # as in most files, which then need not be tokenized
        return
    for start, text in prose(path):
        for pattern, better in suspects.items():
            for found in pattern.finditer(text):
                line = start + text.count("\n", 0, found.start())
                yield f"{path}:{line}: '{' '.join(found[0].split())}': rather {better}"


def main() -> int:
    words = avoided(WORDS.read_text(encoding="utf-8"))
    paths = sorted({path for pattern in READ for path in ROOT.glob(pattern)})
    found = [line for path in paths for line in findings(path, words)]
    print("\n".join(found) or f"{len(paths)} files without words to avoid")
    return bool(found)


if __name__ == "__main__":
    sys.exit(main())
