"""The caveats of an advice: the assumptions and omitted costs that bear on the candidates that its answer names."""

from __future__ import annotations

from collections.abc import Iterable

from ...base.formatting import duration, readable_bytes
from ...scenario.controls.subcluster import regions_of
from ...scenario.derived import message_bytes
from ...scenario.estimates.average_cost import average_over_links
from .candidates import ALLREDUCE, Change, Note
from .outcome import AdviceResults


def applies(assumption: str, named: Iterable[str]) -> bool:
    """Return whether an assumption is a caveat of an answer that names these arms."""
    return not isinstance(assumption, Note) or any(arm in assumption.arms for arm in named)


def too_few_failures(outcome: AdviceResults) -> str | None:
    """Return a caveat if runs finished before any failure."""
    results = outcome.results
    if not results.scenario.faults:
        return None

    down_s = results.activities.groupby("seed")["down_s"].sum()
    count = (down_s == 0).sum()
    if not count:
        return None
    return (
        f"The effect of failures is understated: {count} of {results.scenario.repeats} seeds finished before the first "
        "failure. Without --model, --set until.gradient_steps=… makes the runs longer."
    )


def left_out(outcome: AdviceResults, has_16_bits: bool) -> list[str]:
    """Return the costs of the named candidates that the numbers do not include."""
    scenario = outcome.results.scenario
    cluster = scenario.arms[ALLREDUCE]
    changes = {outcome.candidates[arm].change for arm in outcome.named}
    prices = cluster.prices
    has_regions = len(regions_of(cluster, message_bytes(cluster))) > 1
    has_fees = prices and (prices.sent_per_gb or prices.between_regions_per_gb)

    costs = []
    if (prices or has_regions) and not has_fees:
        costs.append(_traffic_fees(outcome))
    if Change.GOSSIP in changes and not outcome.is_trained:
        average = duration(average_over_links(cluster, scenario.seed).time_s)
        costs.append(f"The final average after gossip: {average}, once.")
    if any(scenario.arms[arm].workers < cluster.workers for arm in outcome.named):
        costs.append("The machines that stay unused, and moving their data to the others.")
    if Change.COMPRESSION in changes:
        costs.append("The time to compress, and the memory for error feedback: one more copy of the gradient.")
    if changes & {Change.OUTER_OPTIMIZER, Change.DELAYED_OUTER_OPTIMIZER}:
        costs.append("The memory for DiLoCo's outer optimizer: two more copies of the parameters.")
    if has_16_bits:
        costs.append("The effect of rounding to 16 bits on learning, and the time to convert.")

    always = "checkpoints, and the slowdown of computation while messages are sent."
    costs.append(f"Evaluation, {always}" if cluster.faults else f"Failures, evaluation, {always}")
    return costs


def _traffic_fees(outcome: AdviceResults) -> str:
    """State the traffic of the baseline and of the choice, and how to put a price on it."""
    scenario = outcome.results.scenario
    cluster = scenario.arms[ALLREDUCE]
    arms = dict.fromkeys(arm for arm in (outcome.baseline, outcome.choice) if arm and scenario.arms[arm].workers > 1)
    sent = " and ".join(f"{outcome.label(arm)} sends {readable_bytes(outcome.bytes_per_step(arm))}" for arm in arms)

    regions = set(cluster.network.regions().values()) if cluster.network else set()
    if len(regions) > 1:
        links = ", within and between regions"
        hint = "--set prices.between_regions_per_gb=0.08"
    else:
        links = ""
        hint = "--set prices.sent_per_gb=0.08"
    if not cluster.prices:
        hint = f"--price 2.5 {hint}"
    return f"Fees for traffic (egress): per step{links}, {sent}. To include them, pass your prices, as in {hint}."
