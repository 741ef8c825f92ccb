"""The batched executor agrees with the reference executor, which most other tests rely on."""

from __future__ import annotations

import itertools
from collections.abc import Iterable
from typing import Any

import pytest
import torch
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from gossim.testing import trajectory
from support.agreement import agree
from support.algorithms import ALGORITHMS
from support.cases import case
from support.engine import by_the_reference, gradients_of, use_vmap
from support.optimizers import OPTIMIZERS
from support.problems import PROBLEMS
from support.programs import arms
from support.scenarios import only_arm


def check_every_second_is_accounted_for(arm, run):
    """Check that busy + waiting = time at each probe, and that intervals cover the run without gaps."""
    for probe in run.stats:
        assert probe.gradient_steps == sum(worker.steps for worker in probe.workers)
        for worker in probe.workers:
            assert worker.busy_s + worker.waiting_s == pytest.approx(probe.time_s, abs=1e-9)
    for index in range(arm.workers):
        own = [each for each in run.intervals if each.worker == index and each.activity != "message"]
        assert own[0].start_s == 0
        assert own[-1].end_s == pytest.approx(run.stats[-1].time_s)
        assert all(earlier.end_s == later.start_s for earlier, later in itertools.pairwise(own))
        computing = sum(each.end_s - each.start_s for each in own if each.activity == "computing")
        assert computing == pytest.approx(run.stats[-1].workers[index].busy_s)


@pytest.mark.sample("any")
@pytest.mark.parametrize("name", ["any", *sorted(ALGORITHMS)])
@settings(max_examples=60, suppress_health_check=list(HealthCheck))
@given(
    data=st.data(),
    window=st.integers(1, 300),
    seed=st.integers(0, 2**32),
    timeline_limit=st.sampled_from([0, 40, 10**6]),
)
def test_a_run_is_the_same_under_every_execution_mode(name, data, window, seed, timeline_limit):
    """Batched as by the reference; in windows as in one; with steps planned together as one by one; with a timeline as
    without; by the clock alone; and with every row poisoned that is free, as nothing reads it.

    The whole scenario is drawn: algorithm, problem, optimizer, cluster and faults.
    """
    arm = data.draw(st.sampled_from(sorted(ALGORITHMS)).flatmap(arms) if name == "any" else arms(name))
    plain = agree(arm, seed, window, timeline_limit)
    if not arm.faults:
        check_every_second_is_accounted_for(arm, plain)


def pairs_agree(name: str, pairs: Iterable[tuple[str, str]]) -> None:
    for optimizer, problem in pairs:
        with case(f"{optimizer}, {problem}"):
            sections = {"optimizer": OPTIMIZERS[optimizer], "problem": PROBLEMS[problem]}
            arm = only_arm(algorithm=ALGORITHMS[name], until={"gradient_steps": 24}, **sections)
            check_every_second_is_accounted_for(arm, agree(arm, seed=3, window=17))


@pytest.mark.parametrize(("place", "name"), list(enumerate(sorted(ALGORITHMS))))
def test_executors_agree_with_one_optimizer_and_problem_after_the_other(place: int, name: str) -> None:
    """The n-th algorithm has the n-th of the seven and the n-th of the five, so that any two meet sooner or later."""
    pairs_agree(name, [(list(OPTIMIZERS)[place % len(OPTIMIZERS)], list(PROBLEMS)[place % len(PROBLEMS)])])


@pytest.mark.slow
@pytest.mark.parametrize("name", sorted(ALGORITHMS))
def test_executors_agree_with_each_optimizer_and_each_problem(name: str) -> None:
    """Each of the seven, and each of the five, once at least, and never the same two."""
    pairs_agree(name, zip(OPTIMIZERS, itertools.cycle(PROBLEMS), strict=False))


@pytest.mark.sample("gosgd_push")
@pytest.mark.parametrize("name", sorted(ALGORITHMS))
def test_convolutions_agree_with_the_reference_when_batched_as_on_a_gpu(name: str) -> None:
    """On a CPU, convolutions are computed one by one. Here they are batched."""
    arm = only_arm(algorithm=ALGORITHMS[name], problem=PROBLEMS["conv"])
    problem: Any = gradients_of(arm)
    assert problem.method.name == "copies"
    use_vmap(problem)
    _, _, together = trajectory(arm, problem=problem)
    _, _, plain = by_the_reference(arm)
    torch.testing.assert_close(together[-1], plain[-1], rtol=1e-10, atol=1e-12)
