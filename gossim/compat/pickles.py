"""Convert the results of a sweep that an earlier release pickled."""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping
from typing import Any

from ..analysis.measures.records import ArmDiagnostics, Finding, Floor, MixingWeights

FLAGS_OF_0_15 = (
    "is_exact",
    "stopped_at_target",
    "steps_with_means",
    "abandons_steps",
    "relies_on_detector",
    "has_output",
)


def current_sweep_state(state: dict[str, Any]) -> dict[str, Any]:
    """Return the attributes of a `SweepData`, given those that any release has pickled."""
    if "diagnostics" in state:
        state = state | {
            "diagnostics": {name: _with_warning_seeds(point) for name, point in state["diagnostics"].items()}
        }
    if "has_optional_measures" in state:
        return state
    if "diagnostics" in state:  # a field that the pickle lacks gets the very object that is its default
        arms = (arm for point in state["diagnostics"].values() for arm in point.values())
        return state | {"has_optional_measures": all(arm.optional is not ArmDiagnostics().optional for arm in arms)}

    diagnostics = {}
    for point, conduct in state.pop("conduct", {}).items():
        if isinstance(conduct, dict):
            diagnostics[point] = {arm: _from_0_15(arm, fields) for arm, fields in conduct.items()}
        else:
            diagnostics[point] = _from_0_14(*conduct)
    return state | {"diagnostics": diagnostics, "has_optional_measures": False}


def _with_warning_seeds(point: Mapping[str, ArmDiagnostics]) -> dict[str, ArmDiagnostics]:
    """Up to 0.18, the warnings of an arm were a list of texts."""
    return {
        arm: each if isinstance(each.warnings, Mapping) else each._replace(warnings=dict.fromkeys(each.warnings))
        for arm, each in point.items()
    }


def _from_0_14(
    untrained: Mapping[str, str], with_means: Collection[str] = (), with_long_average: Collection[str] = ()
) -> dict[str, ArmDiagnostics]:
    return {
        arm: ArmDiagnostics(
            disqualified=arm in untrained,
            steps_with_means=arm in with_means,
            long_average_s=math.nan if arm in with_long_average else None,
        )
        for arm in (*untrained, *with_means, *with_long_average)
    }


def _from_0_15(arm: str, fields: tuple[Any, ...]) -> ArmDiagnostics:
    untrained, texts, *flags, has_long_average, time_shares, weights, floors = fields
    return ArmDiagnostics(
        disqualified=bool(untrained),
        findings={kind: Finding(arm, kind, (), text, text) for kind, text in texts.items()},
        long_average_s=math.nan if has_long_average else None,
        time_shares=time_shares,
        computing_share=time_shares.get("computing", math.nan),
        weights=MixingWeights(*weights) if weights else None,
        floors={measure: Floor(reach, is_reached, is_reached) for measure, (reach, is_reached, *_) in floors.items()},
        **dict(zip(FLAGS_OF_0_15, flags, strict=True)),
    )
