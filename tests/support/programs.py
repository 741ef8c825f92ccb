"""Random programs that belong to no algorithm, and random arms of every algorithm, drawn by hypothesis."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

import torch
from hypothesis import strategies as st

from gossim.numeric.functions import columns
from gossim.program import Program
from gossim.scenario.arm import Arm
from support.algorithms import ALGORITHMS, UNRELIABLE, reliable_enough
from support.clusters import clusters, failing_clusters
from support.problems import PROBLEMS
from support.scenarios import CPU, only_arm


@st.composite
def arms(draw: st.DrawFn, name: str) -> Arm:
    """Return random arms of an algorithm, with any problem and optimizer. Half of the clusters have all faults."""
    algorithm, cluster = ALGORITHMS[name], draw(clusters())
    if draw(st.booleans()):
        algorithm, cluster = UNRELIABLE[name], reliable_enough(name, draw(failing_clusters(until_s=1.5)))
    probability = draw(st.floats(0, 1))
    algorithm = {key: probability if key.endswith("probability") else value for key, value in algorithm.items()}
    return only_arm(algorithm=algorithm, problem=draw(st.sampled_from(list(PROBLEMS.values()))), **cluster)


class Bend(NamedTuple):
    """f(a, b) = tanh(scale · ab), a function that no optimizer uses."""

    scale: float


class Ripple(NamedTuple):
    """f(a) = sin(a + shift)."""

    shift: float


OTHER_FUNCTIONS: dict[type, Callable[..., torch.Tensor]] = {
    Bend: lambda bends, a, b: torch.tanh(columns(bends, a)[0] * a * b),
    Ripple: lambda ripples, a: torch.sin(a + columns(ripples, a)[0]),
}
"""What they compute."""


@st.composite
def programs(draw: st.DrawFn) -> list[list[Any]]:
    """Return random valid programs, which read, overwrite, free and reuse rows in any order, in windows."""
    program = Program()
    held, windows = [0], []
    for _ in range(draw(st.integers(1, 40))):
        action = draw(
            st.sampled_from(["combine", "combine", "grad", "grad", "apply", "apply", "free", "probe", "window"])
        )
        readable = [row for row in held if program.rows.written[row]]
        fresh = draw(st.booleans()) or not held
        if action in ("combine", "grad", "apply"):
            out = program.rows.allocate() if fresh else draw(st.sampled_from(held))
            held += [out] if fresh else []
            if action == "grad" and readable:
                program.grad(
                    out, draw(st.sampled_from(readable)), worker=draw(st.integers(0, 2)), step=draw(st.integers(0, 9))
                )
            elif action == "apply" and readable:
                function, count = draw(st.sampled_from([(Bend(0.5), 2), (Bend(-1.0), 2), (Ripple(2.0), 1)]))
                program.apply(out, function, [draw(st.sampled_from(readable)) for _ in range(count)])
            else:
                rows = draw(st.lists(st.sampled_from(readable), max_size=6)) if readable else []
                program.combine(out, [(draw(st.sampled_from([-0.5, 0.25, 1.0])), row) for row in rows])
        elif action == "free" and len(held) > 1:
            program.rows.release(held.pop(draw(st.integers(0, len(held) - 1))))
        elif action == "probe" and readable:
            program.probe(draw(st.lists(st.sampled_from(readable), min_size=1, max_size=4)), len(program.ops))
        elif action == "window":
            windows.append(program.take())
    program.probe([row for row in held if program.rows.written[row]] or [program.copy(0)], "end")
    return [*windows, program.take()]


class Curved:
    """Gradients that differ for every row, worker and step."""

    dim, dtype, device = 2, torch.float64, CPU

    def initial(self) -> torch.Tensor:
        return torch.tensor([1.0, -2.0], dtype=torch.float64)

    def gradient(self, x: torch.Tensor, worker: int, step: int) -> torch.Tensor:
        return torch.sin(x) + torch.tensor([worker, step], dtype=x.dtype)

    def gradients(self, x: torch.Tensor, workers: Any, steps: Any) -> torch.Tensor:
        return torch.sin(x) + torch.tensor([workers, steps], dtype=x.dtype).T


def recorded_steps_and_pulls(arm):
    """Return an arm's problem, and `[worker, its step, the peer that it then pulls from]` for each step, in order."""
    from unittest.mock import patch

    from gossim.testing import _problem_of, trajectory
    from gossim.timing.nodes.checked_worker import CheckedWorker

    turns = []
    count_step = CheckedWorker.count_step
    random_peer = CheckedWorker.random_peer

    def counted(w):
        turns.append([w.index, w.taken, None])
        count_step(w)

    def drawn(w, **options):
        turns[-1][2] = random_peer(w, **options)
        return turns[-1][2]

    with patch.object(CheckedWorker, "count_step", counted), patch.object(CheckedWorker, "random_peer", drawn):
        trajectory(arm, stepwise=True)
    return _problem_of(arm, 0), turns
