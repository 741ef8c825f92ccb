"""Up to gossim 0.8, a `DataLoader` was sampled with replacement. Advice, maps and rankings of that time keep this.

They have no stored request from which `runner.stored.defaults` could take the value.
"""

from __future__ import annotations

from ..files.yaml12 import Implied
from ..process.call_cache import warn_once
from ..scenario.loaders import SAMPLING, with_loader_keys
from ..scenario.overrides import ScenarioDict, get_path, with_named_sections

LAST_WITH_REPLACEMENT = (0, 8)


def with_earlier_sampling(sections: ScenarioDict) -> ScenarioDict:
    """Return the sections of a scenario with the earlier sampling, if a loader would imply another."""
    if not isinstance(get_path(with_loader_keys(with_named_sections(sections), {}), SAMPLING), Implied):
        return sections
    remedy = "to sample as the DataLoader does, choose another directory with --out"
    warn_once(f"this directory keeps the default with which it began, `{SAMPLING}: with_replacement`; {remedy}")
    return {**sections, "problem": {**sections["problem"], "sampling": "with_replacement"}}
