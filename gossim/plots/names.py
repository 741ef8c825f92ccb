"""Prepare user-supplied names and titles for figures: escape math and control characters, shorten, and wrap."""

from __future__ import annotations

import re
import textwrap
from functools import lru_cache

from matplotlib.font_manager import FontProperties
from matplotlib.textpath import text_to_path

UNPRINTABLE = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\ud800-\udfff\ufffe\uffff]")
"""Control characters, and other characters that XML cannot contain."""

MAX_LENGTH = 400
"""The maximum displayed length of a name, in characters. Longer names are shortened in the middle."""

HIDDEN = "_"
"""matplotlib omits legend labels that start with this prefix."""

WORD_JOINER = "\u2060"
"""A zero-width word joiner. Placed before HIDDEN, it keeps the label in the legend."""

VARIED_SECTION = re.compile(r"(?<=\w=)name: (\w+(?:, \w+: [^,():]+)*)(?=[,)])")
"""A section among the varied values in an arm's name, as in `push (partition=name: shards, per_worker: 1)`."""


def verbatim(text: str) -> str:
    """Escape `text` so that matplotlib does not parse it as math and an SVG file can contain it."""
    return drawable(text).replace("$", r"\$")


def as_text(name: str) -> str:
    """Escape a name like `verbatim`, and make it readable.

    A varied section is written like the other varied values, as in `push (partition=shards, per_worker=1)`.
    """
    return verbatim(VARIED_SECTION.sub(lambda section: section[1].replace(": ", "="), name))


def drawable(text: str) -> str:
    """Replace the control characters in `text`, except line breaks."""
    return UNPRINTABLE.sub("\ufffd", text.replace("\t", " "))


def as_label(name: str) -> str:
    """Return `as_text(name)`, protected so that legends show it even if it starts with an underscore.

    `from_label` removes the protection.
    """
    text = as_text(name)
    return WORD_JOINER + text if text.startswith(HIDDEN) else text


def from_label(label: str) -> str:
    """Return the text that a legend shows for a label."""
    return label.removeprefix(WORD_JOINER)


def shorten_text(text: str) -> str:
    """Return `text`, or its two ends around an ellipsis if it is longer than MAX_LENGTH."""
    characters = re.findall(r"\\\$|.", text, re.DOTALL)  # An escaped dollar sign must stay whole.
    if len(characters) <= MAX_LENGTH:
        return text
    kept = (MAX_LENGTH - 3) // 2
    return f"{''.join(characters[:kept])} … {''.join(characters[-kept:])}"


def wrap_text(text: str, width: float, size: float) -> str:
    """Wrap `text` into lines of at most `width` points at font size `size`.

    Lines are broken after semicolons if that is sufficient, and otherwise between words where possible. Math
    expressions and lines that already fit are never broken.
    """
    return "\n".join(_wrapped_line(line, width, size) for line in text.split("\n"))


def _wrapped_line(line: str, width: float, size: float) -> str:
    if text_width(line, size) <= width:
        return line

    clauses = re.split("(?<=;) ", line)
    clauses_fit = all(text_width(clause, size) <= width for clause in clauses)

    lines = [""]
    for word in clauses if clauses_fit else _split_words(line):
        longer = f"{lines[-1]} {word}" if lines[-1] else word
        if not lines[-1] or text_width(longer, size) <= width:
            lines[-1] = longer
        else:
            lines.append(word)
        if text_width(lines[-1], size) > width and "$" not in lines[-1].replace(r"\$", ""):
            lines[-1:] = _split_word(lines[-1], width, size)
    return line if len(lines) == 1 else "\n".join(lines)


def _split_words(line: str) -> list[str]:
    """Split a line into words.

    A math expression between two unescaped dollar signs counts as one word, together with adjacent characters. A
    number stays with the word before it.
    """
    return re.findall(r"(?:(?<!\\)\$(?:[^$\\]|\\.)*\$|\S|(?<=[^\W\d]) (?=\d))+", line)


def _split_word(word: str, width: float, size: float) -> list[str]:
    """Split a word without math into pieces that are at most `width` wide, after its underscores if that suffices."""
    parts = re.split("(?<=_)(?=.)", word)
    if all(text_width(part, size) <= width for part in parts):
        pieces = [parts[0]]
        for part in parts[1:]:
            if text_width(pieces[-1] + part, size) <= width:
                pieces[-1] += part
            else:
                pieces.append(part)
        return pieces

    unescaped = word.replace(r"\$", "$")
    characters = max(1, int(len(unescaped) * width / text_width(word, size)))
    while True:
        chunks = [chunk.replace("$", r"\$") for chunk in textwrap.wrap(unescaped, characters, break_on_hyphens=False)]
        if characters == 1 or all(text_width(chunk, size) <= width for chunk in chunks):
            return chunks
        characters -= 1


@lru_cache(maxsize=10_000)
def text_width(text: str, size: float) -> float:
    """Return the width of one line, in points."""
    return _width_in_font(text, FontProperties(size=size))


@lru_cache(maxsize=1024)
def _width_in_font(text: str, font: FontProperties) -> float:
    """Measure a line. The layout asks for the same ones repeatedly."""
    has_math = "$" in text.replace(r"\$", "")
    shown = text if has_math else text.replace(r"\$", "$")
    measured = text_to_path.get_text_width_height_descent(shown, font, ismath=has_math)
    return float(measured[0]) * 1.03  # font hinting can make glyphs slightly wider
