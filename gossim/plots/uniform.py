"""Determine which figures would be uniform, and are therefore omitted."""

from __future__ import annotations

from ..tables.run_data import RunData


def only_computes(results: RunData) -> bool:
    """Return whether no worker ever waited, sent or was down."""
    return not results.activities[["waiting_s", "sending_s", "down_s"]].to_numpy().any()


def has_equal_steps(results: RunData) -> bool:
    """Return whether all recorded steps are equally long."""
    timeline = results.timeline[results.timeline["activity"] == "computing"]
    lengths_s = (timeline["end_s"] - timeline["start_s"]).round(9)
    is_whole = timeline["end_s"] < timeline.groupby("arm")["end_s"].transform("max")  # the end may cut a step short
    return lengths_s[is_whole].nunique() <= 1


def has_changing_weights(results: RunData, arm: str) -> bool:
    """Return whether the mixing weights of an arm's first seed differ between its workers or its probes."""
    chunks = results.pieces_of_run("workers", arm, results.scenario.seed, ["alpha"])
    return any(chunk["alpha"].round(12).nunique() > 1 for chunk in chunks)


def uniform_figures(results: RunData) -> set[str]:
    """Return the figures that would be uniform, in a run of plain averaging."""
    if not all(arm.measures("mean_error") for arm in results.scenario.arms.values()):
        return set()

    omitted = set()
    if only_computes(results):
        omitted.add("time_shares")
    if (results.timeline["activity"] == "computing").all() and has_equal_steps(results):
        omitted.add("timeline")

    if not any(has_changing_weights(results, arm) for arm in results.scenario.arms):
        omitted.add("alpha")
    return omitted
