"""The sentences of an advice. Only the training of the user's own model can name a winner.

The first three sentences follow the opening, and complete the answer. Any others are further findings.
"""

from __future__ import annotations

import math

from ...analysis.comparisons.significance import compare_times, fewest_seeds
from ...analysis.measures.censored import median
from ...formatting import counted, duration, format_3_digits
from .candidates import MIN_GAIN, Change
from .outcome import AdviceResults
from .tables import percent

LEAD = 3
"""The number of sentences in the answer, after its opening."""

MARGIN = f"{MIN_GAIN - 1:.0%}"


def by_step_times(now: AdviceResults, with_16_bits: AdviceResults | None, stand_in: AdviceResults | None) -> list[str]:
    """Say what to run now, what a change to the training could gain, and which experiment would decide."""
    challenger = now.challenger
    sentences = [_best_synchronous(now), _possible_gain(now), _experiment(now, with_16_bits, stand_in is not None)]
    if with_16_bits:
        sentences.append(_steps_with_16_bits(with_16_bits, challenger))
    sentences += filter(None, [_cheapest(now), _larger_change(now), _staleness(now)])
    if stand_in and not stand_in.tells_apart:
        sentences.append(f"On the stand-in, {_against_controls(stand_in)}.")
    return sentences


def _best_synchronous(now: AdviceResults) -> str:
    reference = now.reference
    baseline = now.baseline
    step = duration(now.time_s(reference))
    if reference == baseline:
        return (
            f"Keep {now.label(baseline)}, the baseline: a step takes {step}, and no synchronous method tried is "
            f"faster by {MARGIN} in every seed."
        )
    speedup = format_3_digits(now.time_s(baseline) / now.time_s(reference))
    return (
        f"Use {now.label(reference)}: it takes {step} for the samples of one step, and is {speedup} times as fast as "
        f"{now.label(baseline)}, the baseline ({duration(now.time_s(baseline))})."
    )


def _possible_gain(now: AdviceResults) -> str:
    arm = now.challenger
    if arm is None:
        return (
            f"No method that changes the training is faster per step by {MARGIN} in every seed, so in time per "
            "step, nothing is gained by changing the algorithm."
        )
    return (
        f"{_capital(now.label(arm))} takes {duration(now.time_s(arm))} per step but changes the training, so it "
        f"{_pays_off(now, arm)}{_in_cost(now, arm)}."
    )


def _larger_change(now: AdviceResults) -> str | None:
    """Name the candidate with the shortest steps apart from gossip, if it is clearly faster than the one to try."""
    if now.challenger is None:
        return None
    arm = next((arm for arm in now.others if now.candidates[arm].change != Change.GOSSIP), None)
    if arm is None or not now.is_faster(arm, now.challenger):
        return None
    return f"If the experiment succeeds, try {now.label(arm)} next: it takes {duration(now.time_s(arm))} per step."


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


def _cheapest(now: AdviceResults) -> str | None:
    """Name the cheapest synchronous method, if it is clearly cheaper than the fastest."""
    if "cost" not in now.spent or now.time_s(now.reference) == math.inf:
        return None
    costs = {arm: median(now.spent["cost"][arm]) for arm in now.synchronous}
    arm = next(arm for arm in now.synchronous if costs[arm] <= MIN_GAIN * min(costs.values()))  # the fastest of them
    if MIN_GAIN * costs[arm] >= costs[now.reference]:
        return None
    return (
        f"The cheapest synchronous method is {now.label(arm)}: {costs[arm] / costs[now.reference]:.0%} of the cost "
        f"of {now.label(now.reference)}, in {format_3_digits(1 / now.break_even(arm))} times the time."
    )


def _in_cost(now: AdviceResults, arm: str) -> str:
    """Say when an arm saves money, if fewer machines or fees for traffic make that differ from saving time."""
    if "cost" not in now.spent:
        return ""
    cost = median(now.spent["cost"][arm])
    if not cost:
        return ""
    factor = median(now.spent["cost"][now.reference]) / cost
    if not factor or 1 / MIN_GAIN < factor / now.break_even(arm) < MIN_GAIN:
        return ""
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


def _experiment(now: AdviceResults, with_16_bits: AdviceResults | None, has_stand_in: bool) -> str:
    """Describe the one experiment that step times cannot replace, or say what is assumed instead."""
    same_loss = "train your model to the same validation loss"
    if with_16_bits and with_16_bits.challenger is None:
        reference = with_16_bits.reference
        if now.challenger or MIN_GAIN * with_16_bits.time_s(reference) <= now.time_s(now.reference):
            return (
                f"Try 16-bit messages first, with which a step takes {_step(with_16_bits, reference)} and no other "
                f"change gains {MARGIN}: {same_loss} with and without them, and compare the numbers of samples."
            )
    if now.challenger is None:
        return (
            f"This rests on step times alone: it assumes that {now.label(now.reference)} needs no more samples than "
            "the other methods."
        )
    basis = "A stand-in model" if has_stand_in else "Timing alone"
    return (
        f"{basis} names no winner between the two: {same_loss} with both, each with a tuned learning rate, and "
        "compare the numbers of samples."
    )


def _staleness(now: AdviceResults) -> str | None:
    """Describe the gossip algorithm with the shortest steps, if it is faster than the reference."""
    gossip = (arm for arm in now.others if now.candidates[arm].change == Change.GOSSIP)
    arm = next((arm for arm in gossip if now.is_faster(arm, now.reference)), None)
    if arm is None:
        return None
    start = f"{_capital(now.label(arm))} takes {duration(now.time_s(arm))} per step"
    age_s = now.staleness_s(arm)
    if math.isnan(age_s):
        return f"{start}, but none of its messages arrived during the run."
    in_flight = now.weight_in_flight(arm)
    weight = f", and {in_flight:.0%} of its weight is in flight" if in_flight >= 0.005 else ""
    return f"{start}, but merges parameters that are {format_3_digits(age_s)} s old{weight}."


def after_training(now: AdviceResults, with_16_bits: AdviceResults | None) -> list[str]:
    """Say what to use for the user's own model, which candidate comes closest, and what the comparison rests on."""
    rivals = _unresolved_leads(now) or [_runner_up(now)]
    sentences = [f"{_capital(_recommendation(now))}.", rivals[0], _basis(now), *rivals[1:]]
    if now.choice is None:
        return sentences
    sentences += filter(None, [_cheapest(now)])
    if now.cut_short:
        ends = ", ".join(f"{now.label(arm)} ({duration(now.end_of_misses_s(arm))})" for arm in now.cut_short)
        sentences.append(
            f"These runs did not reach the target, but ended before {now.label(now.choice)} reached it, so longer "
            f"ones might be faster: {ends}."
        )
    if with_16_bits:
        sentences.append(f"With 16-bit messages for all, {_recommendation(with_16_bits)}.")
    return sentences


def _unresolved_leads(now: AdviceResults) -> list[str]:
    """Name the candidates that have a lower median than the choice, but no resolved lead."""
    if now.choice is None:
        return []
    sentences = []
    for arm, other in ((now.reference, now.baseline), (now.challenger, now.reference)):
        if arm and arm != now.choice and now.time_s(arm) < now.time_s(now.choice) and not now.is_faster(arm, other):
            needed = now.versus(arm, other).seeds_needed
            remedy = f"; a significance test needs at least --seeds {needed}" if needed else ""
            sentences.append(
                f"{_capital(now.label(arm))} has a lower median, {duration(now.time_s(arm))}, but its difference from "
                f"{now.label(other)} is not significant{remedy}."
            )
    return sentences


def _runner_up(now: AdviceResults) -> str:
    arm = next(arm for arm in now.order if arm != now.choice)
    if now.time_s(arm) == math.inf:
        return "No other method reaches the target in most seeds."
    sentence = f"Of the other methods, {now.label(arm)} has the lowest median, {duration(now.time_s(arm))}"
    if now.choice and now.versus(now.choice, arm).outcome == "unresolved":
        sentence += f", and its difference from {now.label(now.choice)} is not significant"
    return f"{sentence}."


def _basis(now: AdviceResults) -> str:
    scenario = now.results.scenario
    assert scenario.target is not None
    start = f"These are medians over {counted(scenario.repeats, 'seed')} for a target of {scenario.target.words}"
    if now.choice and not now.tells_apart:
        return f"{start}, and {_against_controls(now)}."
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
    leads = (
        f"{_lead(outcome, choice, arm)} {outcome.label(arm)}, {role}" for arm, role in roles.items() if arm != choice
    )
    return f"use {outcome.label(choice)}: it {result}, {', and '.join(leads)}"


def _lead(outcome: AdviceResults, arm: str, other: str) -> str:
    found = outcome.versus(other, arm)
    if not found.estimate < math.inf:
        return "unlike" if found.outcome == "higher" else "with no significant advantage over"
    interval = f" ({format_3_digits(found.low)}–{format_3_digits(found.high)})" if found.low < found.high else ""
    return f"{format_3_digits(found.estimate)}{interval} times as fast as"


def change(now: AdviceResults, what_if: AdviceResults) -> str:
    """Describe the effect of `--what-if` on the baseline and on the choice."""
    baseline = now.baseline
    effect = ""
    if math.isfinite(now.time_s(baseline) + what_if.time_s(baseline)):
        factor = what_if.time_s(baseline) / now.time_s(baseline)
        effect = f" The time of the baseline changes by {percent(factor)}"
        found = compare_times(what_if.times_of(baseline), now.times_of(baseline))
        is_open = found.outcome == "unresolved" and (now.is_trained or found.low < 1 < found.high)
        effect += ", which is not significant." if is_open else "."
    if what_if.is_trained:
        return f"With the change, {_recommendation(what_if)}.{effect}"
    challenger = what_if.challenger
    rest = f"{what_if.label(challenger)} {_pays_off(what_if, challenger)}" if challenger else "nothing else is gained"
    return f"With the change, a step takes {_step(what_if, what_if.reference)}, and {rest}.{effect}"


def _step(outcome: AdviceResults, arm: str) -> str:
    return f"{duration(outcome.time_s(arm))} under {outcome.label(arm)}"


def _pays_off(outcome: AdviceResults, arm: str) -> str:
    factor = format_3_digits(outcome.break_even(arm))
    reference = outcome.label(outcome.reference)
    return f"saves time if it needs fewer than {factor} times as many samples as {reference}"


def _capital(text: str) -> str:
    return text[0].upper() + text[1:]
