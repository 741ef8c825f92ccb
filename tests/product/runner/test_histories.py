"""Apply every sequence of edits to one directory: no request is computed twice, and all end as in a new directory.

Applying an edit again undoes it. The problem is large, so that its default probes depend on the target.
"""

import shutil
from contextlib import suppress
from functools import cache
from pathlib import Path

import pytest

import gossim
from support.work import Work

pytestmark = [pytest.mark.system, pytest.mark.usefixtures("short_searches")]

PLAIN = {
    "workers": 2,
    "until": {"steps": 12},
    "problem": {"model": {"name": "mlp", "hidden": [4]}, "data": "digits", "batch_size": 16},
    "optimizer": {"learning_rate": 0.5},
    "arms": ["allreduce"],
}
EDITS = {
    "target": {"target": {"test_loss": 2.2}},
    "rate": {"optimizer": {"learning_rate": 0.3}},
    "arm": {"arms": ["allreduce", "adpsgd"]},
    "option": {},
}


def final_losses(command, edits, out):
    """Run a command with a set of edits. The edit `option` adds `vary`, the controls, or a value of the grid."""
    scenario = dict(PLAIN)
    for edit in edits:
        scenario |= EDITS[edit]
    has_option = "option" in edits
    grid = {"optimizer.momentum": [0.0, 0.5] if has_option else [0.0]}
    if command == "sweep":
        return gossim.sweep(scenario, grid, out, jobs=1, quiet=True).table["test_loss"].tolist()
    if command == "tune":
        results = gossim.tune(scenario, grid, out, seeds=1, prune=True, figures=False, quiet=True).results
    else:
        option = {command: grid if command == "vary" else True} if has_option else {}
        results = gossim.run(scenario, out, figures=False, quiet=True, **option)
    return results.probes.groupby("arm")["test_loss"].last().to_dict()


@cache
def fresh_losses(command, edits):
    return final_losses(command, edits, None)


def violations(work, command, states, out, is_interrupted):
    *earlier, state = states
    with suppress(KeyboardInterrupt):
        work.of(final_losses, command, state, out, stops=is_interrupted)
    has_computed = work.count
    if is_interrupted:
        work.of(final_losses, command, state, out)

    has_search = command == "tune" or (command == "controls" and "option" in state)  # the target is its criterion
    if has_computed and state in earlier:
        yield "an earlier request is computed again"
    if has_computed and state ^ earlier[-1] == {"target"} and not has_search:
        yield "a target repeats the training"

    count, losses = work.of(final_losses, command, state, out)
    if count:
        yield "the same request is computed again"
    if losses != fresh_losses(command, state):
        yield "a new directory has other final losses"


def explore(work, command, states, folder, depth, is_interrupted):
    for edit in EDITS if depth else ():
        out = shutil.copytree(folder, Path(f"{folder},{edit}"))
        longer = [*states, states[-1] ^ {edit}]
        yield from (f"{out}: {found}" for found in violations(work, command, longer, out, is_interrupted))
        yield from explore(work, command, longer, out, depth - 1, is_interrupted)


@pytest.fixture
def work(folder, monkeypatch, pretend):
    monkeypatch.setattr("gossim.scenario.default_probes.LARGE_SAMPLES", 1000)
    pretend.limits(steps_to_choose_controls=8)
    assert gossim.load(PLAIN).probe != gossim.load(PLAIN | EDITS["target"]).probe
    return Work(monkeypatch)


@pytest.mark.sample("vary-interrupted-2", "controls-whole-2", "tune-interrupted-2", "sweep-whole-2")
@pytest.mark.parametrize("depth", [2, 3])
@pytest.mark.parametrize("is_interrupted", [False, True], ids=["whole", "interrupted"])
@pytest.mark.parametrize("command", ["vary", "controls", "tune", "sweep"])
def test_no_history_repeats_finished_work(command, is_interrupted, depth, work, monkeypatch):
    if depth == 2 and command != "vary":  # a second arm makes the searches twice as costly
        monkeypatch.delitem(EDITS, "arm")

    assert work.of(final_losses, command, frozenset(), "plain")[0]
    assert "\n".join(explore(work, command, [frozenset()], "plain", depth, is_interrupted)) == ""


def test_undoing_an_edit_finds_the_defaults_of_an_earlier_run(work):
    """This takes three edits, and only the slow cases enumerate as many."""
    history = [[], ["target"], ["target", "rate"], ["target"]]
    assert [work.of(final_losses, "vary", edits, "out")[0] for edits in history] == [1, 0, 1, 0]


def test_a_target_keeps_the_training_of_a_directory_that_began_with_variants(work):
    assert [work.of(final_losses, "vary", edits, "out")[0] for edits in (["option"], ["option", "target"])] == [2, 0]
