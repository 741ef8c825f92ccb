"""The keys with which a scenario states its question. They change no run, so stored work ignores them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

QUESTION = ("metric", "baseline")


def question_in(data: Mapping[str, Any]) -> dict[str, Any]:
    """Return the keys of the question that are set in the content of a scenario file."""
    return {key: data[key] for key in QUESTION if data.get(key) is not None}


def without_question(data: Mapping[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in data.items() if key not in QUESTION}
