"""Several processes that run one program together give the same bytes as a single one."""

from __future__ import annotations

from typing import Any

import pytest
import torch
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from gossim import RunError
from gossim.base.errors import Diverged
from gossim.numeric.batched import Batched
from gossim.numeric.distributed import Divided
from gossim.numeric.functions import FUNCTIONS
from gossim.numeric.reference import Reference
from gossim.program import Program
from support.algorithms import ALGORITHMS, READING, WITHOUT_READS
from support.divided import Seen, ThreadExchange, is_divided, rows_to_save, same, together
from support.engine import gradients_of
from support.optimizers import OPTIMIZERS
from support.problems import PROBLEMS
from support.programs import OTHER_FUNCTIONS, Curved, arms, programs
from support.scenarios import only_arm, world_of

pytestmark = pytest.mark.system


@pytest.mark.sample("downpour", "noloco", "sparta")
@pytest.mark.parametrize("name", sorted(WITHOUT_READS))
def test_a_divided_run_has_the_same_rows_as_a_single_process(name: str) -> None:
    """Algorithm number n runs with optimizer number n and problem number n, cyclically."""
    place = sorted(WITHOUT_READS).index(name)
    optimizer = list(OPTIMIZERS.values())[place % len(OPTIMIZERS)]
    problem = list(PROBLEMS.values())[place % len(PROBLEMS)]
    sections = {"optimizer": optimizer, "problem": problem, "until": {"gradient_steps": 24}, "workers": 5}
    is_divided(only_arm(algorithm=WITHOUT_READS[name], **sections), window=(7, 100)[place % 2], ranks=2 + place % 3 % 2)


@pytest.mark.slow
@pytest.mark.parametrize("name", sorted(set(ALGORITHMS) - set(READING)))
@settings(max_examples=30, deadline=None, suppress_health_check=list(HealthCheck))
@given(data=st.data(), window=st.integers(1, 60), ranks=st.integers(2, 4), seed=st.integers(0, 9))
def test_several_processes_agree_with_one_if_workers_and_messages_fail(
    name: str, data: st.DataObject, window: int, ranks: int, seed: int
) -> None:
    """Workers go down and come back, messages are lost, links are full."""
    is_divided(data.draw(arms(name)), window, ranks, seed)


@settings(max_examples=40, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(windows=programs(), ranks=st.integers(2, 3))
def test_several_processes_run_any_program_like_one(
    windows: list[list[Any]], ranks: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    for kind, computes in OTHER_FUNCTIONS.items():
        monkeypatch.setitem(FUNCTIONS, kind, computes)

    def seen(exchange: ThreadExchange | None = None) -> list[Any]:
        kept: Any = Seen(Curved())
        executor = Divided(Batched, kept, 3, exchange) if exchange else Batched(kept.problem, kept.measure)
        for ops in windows:
            executor.run(ops)
        found: list[Any] = kept.probes
        return found

    assert same(together(ranks, seen)[0], seen())


@pytest.mark.parametrize("executor", [Batched, Reference])
def test_a_run_resumes_with_a_different_number_of_processes(executor: Any) -> None:
    """They continue from the rows that the first process gathers, as in a checkpoint."""
    arm = only_arm(optimizer=OPTIMIZERS["adam"], workers=5)
    stop, numbers = 3, []
    kept: dict[str, torch.Tensor] = {}

    def run(exchange: ThreadExchange, goes_on: bool) -> list[Any]:
        seen: Any = Seen(gradients_of(arm))
        world, numeric = world_of(arm, 0, 40), Divided(executor, seen, arm.workers, exchange)
        for place, ops in enumerate(world.event_loop(6, 10**9)):
            if not goes_on or place >= stop:
                numeric.run(ops)
            if place == stop - 1:
                rows = rows_to_save(world)
                if goes_on:
                    numeric.restore(rows, kept["values"] if exchange.rank == 0 else torch.zeros(0))
                else:
                    values = numeric.values(rows)
                    if exchange.rank == 0:
                        kept["values"] = values
                        numbers.extend(rows)
        return list(seen.probes)

    whole, rest = together(2, lambda each: run(each, False))[0], together(3, lambda each: run(each, True))[0]
    assert len(kept["values"]) == len(numbers) > 3 * arm.workers
    assert 0 < len(rest) < len(whole)
    assert same(rest, whole[-len(rest) :])


def test_an_error_in_one_process_stops_all() -> None:
    """An error in one process ends all of them in the same window, so that none waits for the others."""

    def run(exchange: ThreadExchange, fault: str) -> str:
        kept: Any = Seen(Curved())
        program = Program()
        row = program.copy(0)
        for worker in range(3):
            program.grad(row, row, worker, 7 if fault == "clock" and exchange.rank else 0)
        program.probe([row], only_arm)
        if exchange.rank == 1 and fault == "broke":
            kept.problem.gradients = lambda *_: 1 / 0
        numeric = Divided(Batched, kept, 3, exchange)
        with pytest.raises(RunError) as error:
            numeric.run(program.take())
        return str(error.value)

    assert together(3, lambda each: run(each, "broke")) == ["ZeroDivisionError: division by zero"] * 3
    (said,) = set(together(3, lambda each: run(each, "clock")))
    assert "window 1: the simulation of process 1 differs from that of process 0" in said


def test_all_processes_stop_at_a_diverged_probe() -> None:
    class ProbeStats:
        time_s, gradient_steps = 2.5, 30

    class Endless(Seen):
        def evaluate_rows(self, rows: torch.Tensor, stats: Any) -> Any:
            if stats is not None:
                raise Diverged(stats.time_s, stats.gradient_steps)
            return super().evaluate_rows(rows, stats)

    def run(exchange: ThreadExchange) -> tuple[str, int]:
        kept: Any = Endless(Curved())
        program = Program()
        for stats in (None, ProbeStats, None):
            program.probe([0], stats)
        with pytest.raises(Diverged) as error:
            Divided(Batched, kept, 3, exchange).run(program.take())
        return str(error.value), len(kept.probes)

    first, *others = together(3, run)
    assert first == ("diverged: no longer finite at 2.5 s, after 30 gradient steps", 1)
    assert others == [(first[0], 0)] * 2
