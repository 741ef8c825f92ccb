"""Say what the controls without communication show."""

from __future__ import annotations

from ...base.formatting import counted, joined
from ...scenario.controls.fairness import unequal_sections
from ...scenario.controls.names import CONTROLS, NO_COMMUNICATION, SYNC_NESTEROV
from ..comparisons.equal_work import with_longer_runs
from ..comparisons.paired_tasks import PairedTasks
from ..comparisons.significance import Verdict
from .equal_work import about_durations
from .verdicts import needs_longer_runs, too_few_seeds


def about_communication(tasks: PairedTasks) -> str | None:
    """Say whether some arm beats both no communication and one worker. Returns None if the run has no controls."""
    arms = tasks.scenario.arms
    if NO_COMMUNICATION not in arms or tasks.finals[0].removeprefix("own_") not in tasks.scenario.measured:
        return None
    against = tasks.against_controls()
    own = [arm for arm in against.verdicts if arm not in CONTROLS]
    if not own:
        return None

    controls = " and ".join(against.controls)
    if len(against.controls) > 1:
        controls = f"both {controls}"
    unequal = {arm: _other_causes(tasks, arm) for arm in against.winners if arm in own}

    # The momentum of sync_nesterov, which the two controls lack, may be the cause of its lead.
    fair = [arm for arm in against.winners if not unequal.get(arm) and arm != SYNC_NESTEROV]
    verb = "beat" if len(fair) > 1 else "beats"
    beat = f"{joined(fair)} {verb}"
    prices = (_takes_longer(tasks, arm, control) for arm in fair for control in against.controls)
    price = next((f" However, {sentence}" for sentence in prices if sentence), "")
    if set(fair) & set(own):
        return f"Communication helps on this problem: {beat} {controls}.{price}"

    synchronous = f" Among the controls, {beat} {controls}, so communication can help here.{price}" if fair else ""
    if unequal:
        arm, sections = next(iter(unequal.items()))
        cause = f"but also differs in {' and '.join(sections)}, so communication may not be the cause"
        return f"{arm} beats {controls}, {cause}.{synchronous}"

    # A control that has had more time, as one worker has for the same epochs, says nothing against communication.
    for arm in own:
        advantages = [_takes_longer(tasks, control, arm) for control in against.unbeaten(arm)]
        if all(advantages):
            remedy = "To test whether communication helps, end all runs at the same `until.time_s`."
            return f"No arm of the scenario is shown to beat {controls}, but {advantages[0]} {remedy}"
    if fair or tasks.has_sites:  # the problem is not at fault, and training alone may be the answer
        return f"No arm of the scenario is shown to beat {controls}.{synchronous}"
    return _why_no_winner(tasks, own[0], against.verdicts[own[0]], controls)


def _why_no_winner(tasks: PairedTasks, best: str, verdicts: dict[str, Verdict], controls: str) -> str:
    """Say whether the problem, the length of the runs or the number of seeds keeps the `best` arm from winning."""
    cannot = f"problem cannot tell the algorithms apart: no arm of the scenario is shown to beat {controls}."
    measure = tasks.measure(NO_COMMUNICATION, best)
    assert measure is not None
    if any(tasks.sort_key(best, measure)[1] >= tasks.sort_key(control, measure)[1] for control in verdicts):
        return f"This {cannot}"

    unresolved = {control: verdict for control, verdict in verdicts.items() if verdict.outcome == "unresolved"}
    for control in unresolved:
        if tasks.ended_early(best, control, measure):
            return f"With these runs, this {cannot} For {best}, a verdict {needs_longer_runs(control)}."

    seeds = len(tasks.paired(best, NO_COMMUNICATION)[0])
    remedy = too_few_seeds(next(iter(unresolved.values())).seeds_needed) or "more seeds may make it significant"
    closest = f"{best} has the better median, and {remedy}"
    return f"With {counted(seeds, 'seed')}, this {cannot} {closest}."


def _takes_longer(tasks: PairedTasks, arm: str, other: str) -> str:
    durations = with_longer_runs(tasks, arm, other)
    return about_durations(tasks.scenario, durations) if durations else ""


def _other_causes(tasks: PairedTasks, name: str) -> list[str]:
    """Return the ways in which an arm differs from the controls. Its links matter only for communication."""
    arms = tasks.scenario.arms
    causes = [f"`{each}`" for each in unequal_sections(arms[name], arms[NO_COMMUNICATION]) if each != "network"]
    if tasks.diagnostics[name].has_own_update_rule:
        causes.append("its update rule")
    return causes
