"""The sentences of an advice. Only the training of the user's own model can name a winner.

The first three sentences follow the opening, and complete the answer. Any others are further findings.
"""

from __future__ import annotations

import math

from ...analysis.comparisons.significance import compare_times, fewest_seeds
from ...analysis.measures.censored import median
from ...base.formatting import counted, duration, format_3_digits
from .candidates import MIN_GAIN, Change
from .outcome import AdviceResults
from .tables import percent

LEAD_SENTENCES = 3
"""The number of sentences in the answer, after its opening."""

MARGIN = f"{MIN_GAIN - 1:.0%}"


def by_step_times(
    outcome: AdviceResults, with_16_bits: AdviceResults | None, stand_in: AdviceResults | None
) -> list[str]:
    """Say what to run now, what a change to the training could gain, and which experiment would decide."""
    challenger = outcome.challenger
    sentences = [
        _best_synchronous(outcome),
        _possible_gain(outcome),
        _experiment(outcome, with_16_bits, stand_in is not None),
    ]
    if with_16_bits:
        sentences.append(_steps_with_16_bits(with_16_bits, challenger))
    sentences += filter(None, [_cheapest(outcome), _larger_change(outcome), _staleness(outcome)])
    if stand_in and not stand_in.tells_apart:
        sentences.append(f"On the stand-in, {_against_controls(stand_in)}.")
    return sentences


def _best_synchronous(outcome: AdviceResults) -> str:
    reference = outcome.reference
    baseline = outcome.baseline
    step = duration(outcome.time_s(reference))
    if reference == baseline:
        return (
            f"Keep {outcome.label(baseline)}, the baseline: a step takes {step}, and no synchronous method tried is "
            f"faster by {MARGIN} in every seed."
        )

    speedup = format_3_digits(outcome.time_s(baseline) / outcome.time_s(reference))
    return (
        f"Use {outcome.label(reference)}: it takes {step} for the samples of one step, and is {speedup} times as fast "
        f"as {outcome.label(baseline)}, the baseline ({duration(outcome.time_s(baseline))})."
    )


def _possible_gain(outcome: AdviceResults) -> str:
    arm = outcome.challenger
    if arm is None:
        return (
            f"No method that changes the training is faster per step by {MARGIN} in every seed, so in time per "
            "step, nothing is gained by changing the algorithm."
        )
    return (
        f"{_capital(outcome.label(arm))} takes {duration(outcome.time_s(arm))} per step but changes the training, so "
        f"it {_pays_off(outcome, arm)}{_cost_clause(outcome, arm)}."
    )


def _larger_change(outcome: AdviceResults) -> str | None:
    """Name the candidate with the shortest steps apart from gossip, if it is clearly faster than the one to try."""
    if outcome.challenger is None:
        return None
    without_gossip = [arm for arm in outcome.others if outcome.candidates[arm].change != Change.GOSSIP]
    if not without_gossip or not outcome.is_faster(without_gossip[0], outcome.challenger):
        return None

    fastest = without_gossip[0]
    step = duration(outcome.time_s(fastest))
    return f"If the experiment succeeds, try {outcome.label(fastest)} next: it takes {step} per step."


def _steps_with_16_bits(outcome: AdviceResults, challenger: str | None) -> str:
    """Describe the step times with 16-bit messages. `challenger` is the candidate to try without them."""
    if not (challenger and outcome.is_faster(challenger, outcome.reference)):
        challenger = outcome.challenger
    if challenger:
        rest = f"{outcome.label(challenger)} {_pays_off(outcome, challenger)}"
    else:
        rest = f"no other method is faster by {MARGIN}"
    steps = " and ".join(_step(outcome, arm) for arm in dict.fromkeys([outcome.baseline, outcome.reference]))
    return f"With 16-bit messages for all, a step takes {steps}, and {rest}."


def _cheapest(outcome: AdviceResults) -> str | None:
    """Name the cheapest synchronous method, if it is clearly cheaper than the fastest."""
    if "cost" not in outcome.spent or outcome.time_s(outcome.reference) == math.inf:
        return None

    costs = {arm: median(outcome.spent["cost"][arm]) for arm in outcome.synchronous}
    cheapest = [arm for arm in outcome.synchronous if costs[arm] <= MIN_GAIN * min(costs.values())]
    arm = cheapest[0]  # the fastest of them
    reference = outcome.reference
    if MIN_GAIN * costs[arm] >= costs[reference]:
        return None
    return (
        f"The cheapest synchronous method is {outcome.label(arm)}: {costs[arm] / costs[reference]:.0%} of the cost "
        f"of {outcome.label(reference)}, in {format_3_digits(1 / outcome.break_even(arm))} times the time."
    )


def _cost_clause(outcome: AdviceResults, arm: str) -> str:
    """Say when an arm saves money, if fewer machines or fees for traffic make that differ from saving time."""
    if "cost" not in outcome.spent:
        return ""
    cost = median(outcome.spent["cost"][arm])
    if not cost:
        return ""

    factor = median(outcome.spent["cost"][outcome.reference]) / cost
    if not factor or 1 / MIN_GAIN < factor / outcome.break_even(arm) < MIN_GAIN:
        return ""
    if format_3_digits(factor) == "1":
        return ", and it costs as much for the same samples"
    if factor <= 1:
        return f", and it costs {format_3_digits(1 / factor)} times as much for the same samples"
    return f", and money if it needs fewer than {format_3_digits(factor)} times as many"


def _against_controls(trained: AdviceResults) -> str:
    """Say that no candidate clearly beats the controls, and whether the problem or the number of seeds is the cause."""
    noun = "controls" if len(trained.controls) > 1 else "control"
    labels = " and ".join(trained.label(arm) for arm in trained.controls if not trained.candidates[arm].is_copy)
    controls = f"the {noun} ({labels})"

    seeds = trained.results.scenario.repeats
    fewest = fewest_seeds(len(trained.times) - 1)
    if trained.order[0] in trained.controls:
        return f"no method is faster than {controls}, so this problem cannot tell the algorithms apart"
    if seeds < fewest:
        return f"no advantage over {controls} can be shown with {seeds} seeds; that needs at least --seeds {fewest}"
    return f"no method is clearly faster than {controls}, so these runs cannot tell the algorithms apart"


def _experiment(outcome: AdviceResults, with_16_bits: AdviceResults | None, has_stand_in: bool) -> str:
    """Describe the one experiment that step times cannot replace, or say what is assumed instead."""
    same_loss = "train your model to the same validation loss"
    if with_16_bits and with_16_bits.challenger is None:
        reference = with_16_bits.reference
        if outcome.challenger or MIN_GAIN * with_16_bits.time_s(reference) <= outcome.time_s(outcome.reference):
            return (
                f"Try 16-bit messages first, with which a step takes {_step(with_16_bits, reference)} and no other "
                f"change gains {MARGIN}: {same_loss} with and without them, and compare the numbers of samples."
            )

    if outcome.challenger is None:
        return (
            f"This rests on step times alone: it assumes that {outcome.label(outcome.reference)} needs no more samples "
            "than the other methods."
        )

    basis = "A stand-in model" if has_stand_in else "Timing alone"
    return (
        f"{basis} names no winner between the two: {same_loss} with both, each with a tuned learning rate, and "
        "compare the numbers of samples."
    )


def _staleness(outcome: AdviceResults) -> str | None:
    """Describe the gossip algorithm with the shortest steps, if it is faster than the reference."""
    gossip = (arm for arm in outcome.others if outcome.candidates[arm].change == Change.GOSSIP)
    arm = next((arm for arm in gossip if outcome.is_faster(arm, outcome.reference)), None)
    if arm is None:
        return None

    start = f"{_capital(outcome.label(arm))} takes {duration(outcome.time_s(arm))} per step"
    age_s = outcome.staleness_s(arm)
    if math.isnan(age_s):
        return f"{start}, but none of its messages arrived during the run."
    in_flight = outcome.weight_in_flight(arm)
    weight = f", and {in_flight:.0%} of its weight is in flight" if in_flight >= 0.005 else ""
    return f"{start}, but merges parameters that are {format_3_digits(age_s)} s old{weight}."


def after_training(outcome: AdviceResults, with_16_bits: AdviceResults | None) -> list[str]:
    """Say what to use for the user's own model, which candidate comes closest, and what the comparison rests on."""
    rivals = _unresolved_leads(outcome) or [_runner_up(outcome)]
    sentences = [f"{_capital(_recommendation(outcome))}.", rivals[0], _basis(outcome), *rivals[1:]]
    if outcome.choice is None:
        return sentences

    sentences += filter(None, [_cheapest(outcome)])
    if outcome.cut_short:
        ends = [f"{outcome.label(arm)} ({duration(outcome.end_of_misses_s(arm))})" for arm in outcome.cut_short]
        sentences.append(
            f"These runs did not reach the target, but ended before {outcome.label(outcome.choice)} reached it, so "
            f"longer ones might be faster: {', '.join(ends)}."
        )
    if with_16_bits:
        sentences.append(f"With 16-bit messages for all, {_recommendation(with_16_bits)}.")
    return sentences


def _unresolved_leads(outcome: AdviceResults) -> list[str]:
    """Name the candidates that have a lower median than the choice, but no resolved lead."""
    if outcome.choice is None:
        return []

    sentences = []
    for arm, other in ((outcome.reference, outcome.baseline), (outcome.challenger, outcome.reference)):
        if not arm or arm == outcome.choice:
            continue
        if outcome.time_s(arm) < outcome.time_s(outcome.choice) and not outcome.is_faster(arm, other):
            needed = outcome.versus(arm, other).seeds_needed
            remedy = f"; a significance test needs at least --seeds {needed}" if needed else ""
            sentences.append(
                f"{_capital(outcome.label(arm))} has a lower median, {duration(outcome.time_s(arm))}, but its "
                f"difference from {outcome.label(other)} is not significant{remedy}."
            )
    return sentences


def _runner_up(outcome: AdviceResults) -> str:
    arm = next(arm for arm in outcome.order if arm != outcome.choice)
    if outcome.time_s(arm) == math.inf:
        return "No other method reaches the target in most seeds."
    sentence = f"Of the other methods, {outcome.label(arm)} has the lowest median, {duration(outcome.time_s(arm))}"
    if outcome.choice and outcome.versus(outcome.choice, arm).outcome == "unresolved":
        sentence += f", and its difference from {outcome.label(outcome.choice)} is not significant"
    return f"{sentence}."


def _basis(outcome: AdviceResults) -> str:
    scenario = outcome.results.scenario
    assert scenario.target is not None
    start = f"These are medians over {counted(scenario.repeats, 'seed')} for a target of {scenario.target.words}"
    if outcome.choice and not outcome.tells_apart:
        return f"{start}, and {_against_controls(outcome)}."
    return f"{start}; another target may change the order."


def _recommendation(outcome: AdviceResults) -> str:
    choice = outcome.choice
    baseline = outcome.baseline
    reference = outcome.reference
    if choice is None:
        return "no synchronous method reaches the target in most seeds, and no other is clearly faster"

    result = f"reaches the target in {duration(outcome.time_s(choice))}"
    if "cost" in outcome.spent:
        amount = format_3_digits(median(outcome.spent["cost"][choice]))
        result += f" for {amount} {outcome.results.scenario.currency}".rstrip()
    if choice == baseline:
        return f"keep {outcome.label(baseline)}, the baseline: it {result}, and no better choice is established"

    if outcome.final_average_s[choice]:
        result += " including the final average"
    roles = {reference: "the best synchronous method", baseline: "the baseline"}
    comparisons = []
    for arm, role in roles.items():
        if arm != choice:
            comparisons.append(f"{_speedup_phrase(outcome, choice, arm)} {outcome.label(arm)}, {role}")
    return f"use {outcome.label(choice)}: it {result}, {', and '.join(comparisons)}"


def _speedup_phrase(outcome: AdviceResults, arm: str, other: str) -> str:
    """Return the words that precede the label of `other`, such as "2.1 (1.8–2.4) times as fast as"."""
    verdict = outcome.versus(other, arm)
    if not verdict.estimate < math.inf:
        return "unlike" if verdict.outcome == "higher" else "with no significant advantage over"

    interval = ""
    if verdict.low < verdict.high:
        interval = f" ({format_3_digits(verdict.low)}–{format_3_digits(verdict.high)})"
    return f"{format_3_digits(verdict.estimate)}{interval} times as fast as"


def what_if_effect(outcome: AdviceResults, what_if: AdviceResults) -> str:
    """Describe the effect of `--what-if` on the baseline and on the choice."""
    baseline = outcome.baseline
    effect = ""
    if math.isfinite(outcome.time_s(baseline) + what_if.time_s(baseline)):
        factor = what_if.time_s(baseline) / outcome.time_s(baseline)
        effect = f" The time of the baseline changes by {percent(factor)}"
        verdict = compare_times(what_if.times_of(baseline), outcome.times_of(baseline))
        is_insignificant = verdict.outcome == "unresolved" and (outcome.is_trained or verdict.low < 1 < verdict.high)
        effect += ", which is not significant." if is_insignificant else "."

    if what_if.is_trained:
        return f"With the change, {_recommendation(what_if)}.{effect}"
    challenger = what_if.challenger
    rest = f"{what_if.label(challenger)} {_pays_off(what_if, challenger)}" if challenger else "nothing else is gained"
    before, after = (each.label(each.reference) for each in (outcome, what_if))
    if outcome.reference != what_if.reference and before != after:
        effect = f" This changes the choice from {before} to {after}.{effect}"
    return f"With the change, a step takes {_step(what_if, what_if.reference)}, and {rest}.{effect}"


def _step(outcome: AdviceResults, arm: str) -> str:
    return f"{duration(outcome.time_s(arm))} under {outcome.label(arm)}"


def _pays_off(outcome: AdviceResults, arm: str) -> str:
    factor = format_3_digits(outcome.break_even(arm))
    reference = outcome.label(outcome.reference)
    return f"saves time if it needs fewer than {factor} times as many samples as {reference}"


def _capital(text: str) -> str:
    return text[0].upper() + text[1:]
