"""State a remark once, however many of the varied values share it."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Iterable, Iterator, Sequence

from ...base.formatting import joined
from ..comparisons.comparison import Comparison
from ..comparisons.pair import Pair
from ..comparisons.ranked_arms import RankedArms
from .names import conditions_in_words, quoted, with_conditions
from .results import MAX_LISTED

MAX_SENTENCES = 3
"""The number of sentences that one subject may take, if it differs between the varied values."""

NUMBER = r"(?<=[ (])-?\d+(?:,\d{3})*(?:\.\d+)?(?:e[+-]\d+)?(?!\w)"
"""A number that stands as a word. That in `key=value` does not, so commands stay whole."""

Remark = Sequence[str]


def of_blocks(comparison: Comparison, describe: Callable[[RankedArms], Iterable[str]]) -> Iterator[str]:
    """Yield the remarks on all blocks, each with the conditions under which it holds.

    Remarks that differ only in their numbers become one, which lists these.
    """
    by_words: dict[object, dict[RankedArms, Remark]] = {}
    for block in comparison.blocks:
        if remark := list(describe(block)):
            words = tuple(tuple(_parts(block, sentence)[::2]) for sentence in remark)
            by_words.setdefault(words, {})[block] = remark

    groups = list(by_words.values())
    stated = [_listable(remarks) for remarks in groups[:MAX_SENTENCES]]
    for remarks in stated:
        for sentences in zip(*remarks.values(), strict=True):
            yield _merged(comparison, dict(zip(remarks, sentences, strict=True)))

    if others := [block for remarks in groups for block in remarks if not any(block in each for each in stated)]:
        yield f"Similar remarks apply with {conditions_in_words(others)}."


def of_pairs(comparison: Comparison, describe: Callable[[RankedArms, Pair], Iterable[str]]) -> Iterator[str]:
    """Like `of_blocks`, for a remark on the headline's pairs."""
    pairs = {block: pair for block, pair in comparison.races if pair and math.isfinite(pair.winner_median)}
    return of_blocks(comparison, lambda block: describe(block, pairs[block]) if block in pairs else ())


def _listable(remarks: dict[RankedArms, Remark]) -> dict[RankedArms, Remark]:
    """Keep only the first and the last of many different remarks. Ranges would not show which numbers go together."""
    if len(remarks) <= MAX_LISTED or len(set(map(tuple, remarks.values()))) == 1:
        return remarks
    first, *_, last = remarks
    return {first: remarks[first], last: remarks[last]}


def _parts(block: RankedArms, sentence: str) -> list[str]:
    """Split a sentence into words and numbers, which alternate. The digits in an arm's name belong to the words."""
    names = sorted((quoted(block, arm) for arm in block.variants), key=len, reverse=True)
    pattern = "|".join([*map(re.escape, names), f"({NUMBER})"])

    parts = []
    position = 0
    for match in re.finditer(pattern, sentence):
        if match[1]:
            parts += [sentence[position : match.start()], match[1]]
            position = match.end()
    return [*parts, sentence[position:]]


def _merged(comparison: Comparison, sentences: dict[RankedArms, str]) -> str:
    """Return one sentence for those of several blocks, which have the same words."""
    blocks = list(sentences)
    if len(set(sentences.values())) == 1:
        return with_conditions(comparison, sentences[blocks[0]], blocks)

    parts = (_parts(block, sentence) for block, sentence in sentences.items())
    text = "".join(map(_listed, zip(*parts, strict=True)))
    return f"{text.removesuffix('.')} (with {conditions_in_words(blocks)})."


def _listed(parts: Sequence[str]) -> str:
    """Return what all blocks have at one place of a sentence, or else their numbers."""
    return parts[0] if len(set(parts)) == 1 else joined(parts)
