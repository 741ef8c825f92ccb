"""Up to 0.9, a model got all integer inputs as int64."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..problems.data import load_data
from ..problems.data._base import ReadSpec
from ..process.call_cache import warn_once
from ..scenario.overrides import get_path
from ..scenario.scenario import Scenario
from .releases import is_up_to


def warn_of_widened_inputs(manifest: Mapping[str, Any], scenario: Scenario) -> None:
    """Warn if the stored tasks of a run gave a custom model another dtype than new tasks do."""
    if manifest.get("device") == "none" or not is_up_to(get_path(manifest, "versions.gossim"), (0, 9)):
        return
    for problem in (arm.problem for arm in scenario.arms.values()):
        data = problem.data if problem and not problem.model.known else None
        if isinstance(data, ReadSpec) and load_data(data).narrow_inputs:
            warn_once(
                "the stored tasks gave the model its integer inputs as int64, but new ones keep the dtype of the data; "
                "if the model depends on the dtype, these cannot be compared, so repeat all with --force"
            )
