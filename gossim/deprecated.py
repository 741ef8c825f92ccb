"""The names of earlier releases that still work, and what replaces each of them."""

from __future__ import annotations

import warnings

REPLACEMENTS = {
    "gossim.problems.data.loaded": "load_data",
    "gossim.report.page.film_page": "gossim.report.animation_page",
    "gossim.scenario.yaml_file.read": "read_scenario",
    "gossim.estimates.limits.arms_s": "work_s",
    "gossim.lab().show": "the command gossim lab",
    "gossim.lab().servable": "the command gossim lab",
    "the option learns": "with_gradients",
    "Answer.now": "Answer.outcome",
    "Answer.half": "Answer.with_16_bits",
    "Answer.keep": "Answer.temporary_directory",
}


def warn_deprecated(name: str) -> None:
    """Warn the caller of the calling function that `name`, a key of `REPLACEMENTS`, is deprecated."""
    warnings.warn(f"{name} is deprecated; use {REPLACEMENTS[name]}", DeprecationWarning, stacklevel=3)
