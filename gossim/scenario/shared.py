"""The parts of a scenario that are not arms, and the rules for the names of arms."""

from __future__ import annotations

import re
from typing import Annotated, Any, Self

from pydantic import model_validator

from ..errors import nearest
from ..files.schema_version import SCHEMA_VERSION, SUPPORTED
from ..problems.metrics import of_mean_model, part_of
from ..schema.bounds import Bounds
from ..schema.fields import AS_WHOLE, must, named
from ..schema.violations import broken_at
from ..settings import Settings, Target

LARGEST_SEED = 2**62
"""The tables hold seeds in 64 bits with a sign."""

LONGEST_NAME, LONGEST_TITLE = 200, 1000
"""The most characters that fit on a figure."""

UNPRINTABLE = re.compile(r"[\x00-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069\ud800-\udfff\ufffe\uffff]")
"""Control characters, halves of surrogate pairs and invalid characters, which XML and therefore SVG cannot contain; and
characters that change the direction of writing, which can make one name look like another.
"""


def _writable(text: str) -> bool:
    """Return whether `text` can be written on a line of any file."""
    return not UNPRINTABLE.search(text)


def _title(text: str) -> bool:
    return _writable(re.sub("[\t\n]", " ", text)) and len(text) <= LONGEST_TITLE


TITLE_RULE = (
    "a text that UTF-8 can write, without lone surrogates, nor control characters, of at most "
    f"{LONGEST_TITLE:,} characters"
)


class Shared(Settings):
    """A scenario without its arms.

    `schema_version` is the version of the file format, by default 1. `unused` says what to do with settings for workers
    that no arm has, and fractions that choose no worker: `refuse` or `warn`.
    """

    read_apart = ("arms", "sweep")
    schema_version: Annotated[int, Bounds(SUPPORTED, ge=SCHEMA_VERSION, le=SCHEMA_VERSION), AS_WHOLE] = SCHEMA_VERSION
    title: Annotated[str, must(TITLE_RULE, _title)] = ""
    seed: Annotated[int, Bounds(f"a whole number from 0 to {LARGEST_SEED}", ge=0, le=LARGEST_SEED), AS_WHOLE] = 0
    repeats: Annotated[int, Bounds(f"a whole number from 1 to {LARGEST_SEED}", ge=1, le=LARGEST_SEED), AS_WHOLE] = 1
    target: Target | None = None
    unused: Annotated[str, named("way to treat what no arm uses", ("refuse", "warn"))] = "refuse"

    @model_validator(mode="after")
    def _target_is_measured(self) -> Self:
        for measure, goal in self.target or ():
            if goal is None:
                continue
            if not self.measures(measure):
                whose = f"the model '{self.problem.model.name}'" if self.problem else "no problem"
                known = self.probed_measures
                if part_of(measure) == "validation" and "validation_loss" not in known:
                    raise broken_at(("target", measure), goal, "needs problem.data.validation, such as 0.1")
                if of_mean_model(measure) != measure and not self.probe.own_models:
                    raise broken_at(("target", measure), goal, "needs probe.own_models: true")
                if self.problem and self.problem.data:
                    whose = f"problem.data = {self.problem.data.name} with these metrics"
                raise broken_at(("target", measure), goal, f"{whose} has none{nearest(measure, known)}")
            if self.probed_measures[measure].better is None:
                rule = "which way is better? say so: problem.metrics: [{name: package.module:function, better: higher}]"
                raise broken_at(("target", measure), goal, rule)
        return self


ARM_RULE = (
    "must be a text without $, [, ], \\, line breaks and surrogates, to stand in tables and figures; nor may it have "
    f"other control characters, or more than {LONGEST_NAME}"
)


def names_an_arm(name: Any) -> bool:
    if not isinstance(name, str) or not name.strip() or len(name) > LONGEST_NAME:
        return False
    return _writable(name) and not set(name) & set("$[]\\")
