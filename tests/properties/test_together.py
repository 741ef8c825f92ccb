"""A run has the same tables, whatever is computed beside it."""

from __future__ import annotations

from functools import partial

import pandas as pd
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from torch import nn

import gossim
from gossim import RunError
from support.algorithms import ALGORITHMS, WITHOUT_READS, on_a_ring
from support.interrupted import NEVER, Stopped, table_bytes
from support.pretend import Pretend
from support.registry import TABLES
from support.scenarios import BASE, DIGITS, scenario

pytestmark = pytest.mark.system


@pytest.fixture(autouse=True)
def alone_by_default(pretend):
    """Give each test its baseline: tasks run alone until it calls `short_runs_share_banks`."""
    pretend.limits(steps_to_share=10**9)


def frozen_first_layer():
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 6).requires_grad_(False), nn.Dropout(0.2), nn.Linear(6, 10))


UNLIKE = {**DIGITS, "partition": {"name": "dirichlet", "alpha": 0.5}}
PROBLEMS = [
    BASE["problem"],
    {"model": {"name": "logistic"}, "data": UNLIKE, "batch_size": 20},
    {"model": {"name": "mlp", "hidden": [9]}, "data": DIGITS, "batch_size": 1, "sampling": "shuffled"},
    {"model": {"name": "linear"}, "data": {"name": "diabetes"}, "batch_size": 3},
    {"model": {"name": f"{__name__}:frozen_first_layer"}, "data": DIGITS, "batch_size": 5},
]
OPTIMIZERS = [
    {},
    {"weight_decay": 0.1},
    {"momentum": 0.9, "nesterov": True, "schedule": {"name": "cosine", "over_s": 2}},
    {"name": "adamw"},
]
NAMES = sorted(set(WITHOUT_READS) - {"sgd"})


def asked(names=("gosgd_push",), rates=(0.01, 0.03), optimizer=(), **sections):
    arms = {
        f"{name} {rate}": {
            "algorithm": WITHOUT_READS.get(name, ALGORITHMS[name]),
            "topology": on_a_ring(name),
            "optimizer": {"learning_rate": rate},
        }
        for name in names
        for rate in rates
    }
    return scenario(arms=arms, optimizer={"learning_rate": 1, **dict(optimizer)}, **{"repeats": 2, **sections})


def outcome(described, **options):
    try:
        return gossim.run(described, quiet=True, **options)
    except RunError as error:
        return error.results


def same_together(described):
    """Compare a run with itself in shared banks, and return their shapes."""
    alone, pretend = outcome(described), Pretend()
    try:
        shapes, together = pretend.short_runs_share_banks(), outcome(described)
    finally:
        pretend.undo()
    for name in TABLES:
        pd.testing.assert_frame_equal(getattr(alone, name), getattr(together, name), check_exact=True)
    assert all(entry in together.manifest["runs"] for entry in alone.manifest["runs"])
    return shapes


@pytest.mark.parametrize("examples", [6, pytest.param(100, marks=pytest.mark.slow)])
def test_results_do_not_depend_on_runs_batched_together(examples):
    @settings(max_examples=examples)
    @given(
        names=st.lists(st.sampled_from(NAMES), min_size=2, max_size=2, unique=True),
        rates=st.lists(st.sampled_from([0.0, 0.013, 0.1, 1e30]), min_size=1, max_size=3, unique=True),
        optimizer=st.sampled_from(OPTIMIZERS),
        problem=st.sampled_from(PROBLEMS),
        dtype=st.sampled_from(["float32", "float64"]),
        workers=st.sampled_from([4, 9]),
    )
    def check(names, rates, optimizer, problem, dtype, workers):
        shapes = same_together(asked(names, rates, optimizer, problem=problem, dtype=dtype, workers=workers))
        assert sum(clocks * lanes for clocks, lanes in shapes) == 4 * len(rates)

    check()


@pytest.mark.sample("allreduce")
@pytest.mark.parametrize("name", NAMES)
def test_rates_share_a_clock_and_one_may_diverge(name):
    assert same_together(asked([name], (0.02, 1e200, 0.05))) == [(2, 3)]


def test_runs_that_read_values_share_no_clock():
    assert same_together(asked(["dynamic_averaging"], (0.02, 1e200, 0.05))) == []


def test_a_clock_that_fails_leaves_the_others_alone():
    described = asked(["gosgd_push", "allreduce"], faults=[{"name": "crash", "workers": [1], "at_s": 0.3}])
    assert same_together(described) == []


def test_points_of_a_sweep_share_a_clock(pretend):
    sweep = partial(gossim.sweep, scenario(repeats=2), {"optimizer.learning_rate": [0.01, 0.02, 0.03]}, jobs=1)
    alone, shapes = sweep().table, pretend.short_runs_share_banks()
    assert sweep().table.equals(alone)
    assert shapes == [(2, 3)]


@pytest.mark.sample("adamw")
@pytest.mark.parametrize("optimizer", OPTIMIZERS[1:], ids=["weight decay", "nesterov", "adamw"])
def test_each_resumes_from_a_checkpoint_of_the_group(tmp_path, pretend, optimizer):
    described = asked(optimizer=optimizer, until={"time_s": 2})
    gossim.run(described, tmp_path / "alone")
    pretend.short_runs_share_banks()
    pretend.checkpoints_after(10)
    with pytest.raises(KeyboardInterrupt):
        gossim.run(described, tmp_path / "cut", progress=Stopped(0, 1.5), checkpoint_every_s=0)
    gossim.run(described, tmp_path / "cut", progress=(again := Stopped(NEVER)))
    assert len(again.resumed_after) == 4
    assert table_bytes(tmp_path / "cut") == table_bytes(tmp_path / "alone")


def test_a_task_that_ends_before_its_group_is_kept(tmp_path, pretend):
    described = asked(["gosgd_push", "dpsgd"], [1], until={"time_s": 3}, repeats=1).override(
        {"arms.dpsgd 1.until": {"time_s": 0.2}}
    )
    pretend.short_runs_share_banks()
    pretend.checkpoints_after(10)

    class Killed(Stopped):
        def advance(self, time_s, _):
            if time_s > 2:
                raise SystemExit

    with pytest.raises(SystemExit):
        gossim.run(described, tmp_path, progress=Killed(0), checkpoint_every_s=0)
    gossim.run(described, tmp_path, progress=(again := Stopped(NEVER)))
    assert again.before == [("dpsgd 1", 0)]


def test_each_process_takes_a_group(pretend):
    alone = outcome(asked())
    pretend.short_runs_share_banks()
    pretend.processes_are_forked()
    assert outcome(asked(), jobs=2).probes.equals(alone.probes)
