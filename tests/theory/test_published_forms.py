"""The published forms that are not the default, each against its rule written again with NumPy."""

from __future__ import annotations

import heapq

import numpy as np
import pytest

import gossim
from gossim import ScenarioError
from gossim.testing import check_algorithm
from support.averaging import EXACT, Quadratics, averaging, iterates, ring
from support.engine import random_stream
from support.scenarios import scenario


@pytest.mark.parametrize(("workers", "side", "axes", "p"), [(11, 4, 2, 0.0), (11, 4, 2, 0.3), (13, 3, 3, 0.2)])
def test_moshpit_averages_along_the_lines_of_a_grid(workers, side, axes, p):
    x = [np.random.default_rng(0).normal(size=workers)]
    cells = random_stream(3, "cells").choice(side**axes, workers, replace=False)
    places = np.array(np.unravel_index(cells, (side,) * axes, order="F")).T
    for k in range(9):
        others, present = np.delete(places, k % axes, axis=1), random_stream(3, "sitting_out", k).random(workers) >= p
        meet = (others[:, None] == others).all(axis=2) & np.outer(present, present) | np.eye(workers, dtype=bool)
        x.append(meet @ x[-1] / meet.sum(axis=1))
    algorithm = {"name": "moshpit", "group_size": side, "cells": "random", "sit_out_probability": p}
    np.testing.assert_allclose(iterates(9, 3, **averaging(x[0]), algorithm=algorithm)[..., 0], x, **EXACT)


def test_gradient_tracking_that_steps_first(eta):
    task = Quadratics(5)
    x, y = [task.start], task.gradients(task.start)
    for k in range(12):
        x.append(ring(5) @ (x[-1] - eta(k) * y))
        y = ring(5) @ y + task.gradients(x[-1]) - task.gradients(x[-2])
    algorithm = {"name": "gradient_tracking", "order": "adapt_then_combine"}
    sections = task.sections | {"optimizer": eta.section()}
    np.testing.assert_allclose(iterates(12, **sections, algorithm=algorithm, topology="ring"), x, **EXACT)


def test_relay_sgd_counts_the_start_for_workers_not_yet_heard(eta):
    """On a star, the parameters of another leaf are one round old, and those of the centre are new."""
    task, hops = Quadratics(5), np.where(np.outer(*[np.arange(5) > 0] * 2), 2, 1) - np.eye(5, dtype=int)
    x, stepped = [task.start], [task.start]
    for k in range(12):
        stepped.append(x[-1] - eta(k) * task.gradients(x[-1]))
        x.append(np.array([np.mean([stepped[-max(1, hops[i, j])][j] for j in range(5)], axis=0) for i in range(5)]))
    algorithm = {"name": "relay_sgd", "start_rule": "initial"}
    sections = task.sections | {"optimizer": eta.section()}
    np.testing.assert_allclose(iterates(12, **sections, algorithm=algorithm, topology="star"), x, **EXACT)
    with pytest.raises(ScenarioError, match="with faults, use counts"):
        scenario(algorithm=algorithm | {"timeout_s": 1}, faults=[{"name": "crash", "workers": [1], "at_s": 1}])


@pytest.mark.parametrize("workers", [1, 4])
@pytest.mark.parametrize("rule", ["old", "new"])
def test_the_restart_rules_of_rennala(rule, workers, eta):
    task, times = Quadratics(workers), np.sqrt([0.2, 0.3, 0.5, 0.7])[:workers]
    versions, batch, x = [task.start[0]], [], []
    due = [(time_s, m, 0) for m, time_s in enumerate(times)]
    for second in range(13):
        while due[0][0] <= second:
            (now_s, m, version), before = heapq.heappop(due), len(versions) - 1
            if version == before:
                batch.append(task.gradients(versions[version])[m])
            if len(batch) == 3:
                rate = eta(3 * before / workers if workers > 1 else before)
                versions, batch = [*versions, versions[-1] - rate * np.mean(batch, axis=0)], []
            heapq.heappush(due, (now_s + times[m], m, before if rule == "old" else len(versions) - 1))
        x.append(versions[-1])
    slow = [{"workers": [m], "factor": float(time_s / times[0])} for m, time_s in enumerate(times)]
    sections = {**task.sections, "optimizer": eta.section(), "compute": {"time_s": float(times[0]), "stragglers": slow}}
    algorithm = {"name": "rennala", "batch_gradients": 3, "restart_rule": rule}
    np.testing.assert_allclose(iterates(12, **sections, algorithm=algorithm)[:, -1], x, **EXACT)


def test_d2_runs_at_the_limit_with_a_warning():
    """Metropolis–Hastings on an even ring has λ_min = −1/3."""
    task = Quadratics(6)
    x = [task.start, ring(6) @ (task.start - task.rate * task.gradients(task.start))]
    for _ in range(7):
        x.append(ring(6) @ (2 * x[-1] - x[-2] - task.rate * (task.gradients(x[-1]) - task.gradients(x[-2]))))
    np.testing.assert_allclose(iterates(8, **task.sections, algorithm={"name": "d2"}, topology="ring"), x, **EXACT)
    for name, workers, warns in (("d2", 6, True), ("d2", 7, False), ("exact_diffusion", 6, False)):
        warnings = scenario(algorithm={"name": name}, workers=workers, topology="ring").warnings
        assert any("exactly −1/3" in warning for warning in warnings) == warns


def test_d2_warns_of_a_drawn_graph_at_the_limit(caplog):
    gossim.run(scenario(algorithm={"name": "d2"}, workers=4, topology={"name": "k_regular", "degree": 2}))
    assert "seed 0: λ_min(W) is exactly −1/3" in caplog.text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("keys", "faults"),
    [
        ({"collective": {"name": "ring", "events": True, "barrier": False}}, False),
        ({"collective": "ring_events", "timeout_s": 0.4}, True),
    ],
)
def test_moshpit_with_changing_groups_keeps_the_invariants(keys, faults):
    algorithm = {"name": "moshpit", "group_size": 3, "cells": "random", "sit_out_probability": 0.3, **keys}
    check_algorithm(algorithm, clusters=4, faults=faults, workers=7, alone_is_sgd=False)
