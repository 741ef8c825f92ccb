"""Every slip of one token in a student's code."""

from __future__ import annotations

import io
import keyword
import re
import tokenize
from typing import NamedTuple


class Slip(NamedTuple):
    """The `code` with a slip of one `kind` in one `line`, which now reads `text`."""

    kind: str
    line: int
    text: str
    code: str


def swapped(name):
    """Return the name with two neighbouring letters swapped, as near to its middle as they differ."""
    places = [place for place in range(len(name) - 1) if name[place] != name[place + 1]]
    place = min(places, key=lambda place: abs(place - len(name) // 2))
    return name[:place] + name[place + 1] + name[place] + name[place + 2 :]


def slips_of(code):
    """Yield the code without each `from`, each `yield` and each pair of brackets, and with each name misspelt."""
    lines = code.splitlines(keepends=True)

    def slip(kind, line, start, end, new):
        text = lines[line - 1][:start] + new + lines[line - 1][end:]
        return Slip(kind, line, text.strip(), "".join([*lines[: line - 1], text, *lines[line:]]))

    for line, text in enumerate(lines, 1):
        statement = text.partition("#")[0]
        for found in re.finditer(r"yield (from )?", statement):
            yield slip("yield", line, *found.span(), "")
        for found in re.finditer(r"(?<=yield) from", statement):
            yield slip("from", line, *found.span(), "")
        for found in re.finditer(r"\(\)", statement):
            yield slip("brackets", line, *found.span(), "")

    for token in tokenize.generate_tokens(io.StringIO(code).readline):
        if token.type == tokenize.NAME and len(set(token.string)) > 1:
            kind = "keyword" if keyword.iskeyword(token.string) else "name"
            yield slip(kind, token.start[0], token.start[1], token.end[1], swapped(token.string))
