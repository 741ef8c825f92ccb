"""Hints that can be pasted: a setting, spelled as a scenario key, a command-line option or a Python keyword."""

from __future__ import annotations

import json
import re
import shlex
from typing import Literal, NamedTuple


class HintStyle(NamedTuple):
    """How the user states a setting. Calling it with a key and a value returns the text to paste, in backticks.

    Attributes:
        style: `key` for a scenario, `option` for the command line, or `keyword` for Python.
        section: The dotted path of the scenario section, if options and keywords must set the key as an override.
    """

    style: Literal["key", "option", "keyword"] = "key"
    section: str = ""

    def __call__(self, key: str, value: object = True) -> str:
        if self.style == "key":
            return f"`{key}: {_as_yaml(value)}`"
        if self.style == "keyword" and self.section:
            overrides = {f"{self.section}.{key}": value}
            return f"`overrides={overrides!r}`"
        if self.style == "keyword":
            return f"`{key}={value!r}`"
        if self.section:
            return f"`--set {shlex.quote(f'{self.section}.{key}={_as_yaml(value)}')}`"
        return f"`{self.name(key)}`" if value is True else f"`{self.name(key)} {shlex.quote(str(value))}`"

    def name(self, key: str) -> str:
        """Return the name of a setting, without a value."""
        return f"--{key.replace('_', '-')}" if self.style == "option" else key

    def by_hand(self) -> str:
        """Return the advice for a log that cannot be read."""
        examples = {
            "key": "time_s: 120 ms",
            "option": "gossim advise --step-time 120ms",
            "keyword": "step_time='120ms'",
        }
        return f"state the step time by hand instead of the log, as in `{examples[self.style]}`"

    def within(self, section: str) -> HintStyle:
        """Return the spelling of the keys in a section of the scenario."""
        return self._replace(section=section)


KEYS = HintStyle("key")
OPTIONS = HintStyle("option")
KEYWORDS = HintStyle("keyword")


def _as_yaml(value: object) -> str:
    is_plain = isinstance(value, str) and re.fullmatch(r"[A-Za-z_][\w/=.-]*|\d[\d.]*[a-z]+", value)
    return str(value) if is_plain else json.dumps(value, ensure_ascii=False)
