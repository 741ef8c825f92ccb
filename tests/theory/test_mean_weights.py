"""The mixing weights on average over time, against an independent event loop and the closed forms."""

import heapq
import math

import numpy as np
import pytest

import gossim
from gossim import theory
from gossim.algorithms import Algorithm
from gossim.analysis import per_seed

pytestmark = pytest.mark.system

COLUMNS = ["largest_alpha", "smallest_alpha", "mean_alpha_in_flight"]
STEP_S = np.array([4.0, 1.0, 1.0, 1.0])
LATENCY_S = 0.25
PUSH = {"name": "gosgd_push", "push_probability": 1}
PULL = {"name": "gosgd_pull", "pull_probability": 1}


class PushInTurn(Algorithm):
    """Push to each peer in turn, so that nothing is random."""

    weighted = True

    def worker(self, w):
        while True:
            for message in w.receive():
                w.merge(message)
            yield from w.local_steps_until(1)
            w.alpha /= 2
            w.send((w.index + 1 + w.steps % 3) % 4, w.x, alpha=w.alpha)


def run(algorithm, end_s, loss=0, latency_s=LATENCY_S, step_s=1, **changes):
    scenario = {
        "workers": 4,
        "problem": "none",
        "until": {"time_s": end_s},
        "compute": {"time_s": step_s, "stragglers": [{"workers": [0], "factor": 4}]},
        "network": {"latency_s": latency_s, "bandwidth_bytes_per_s": None, "message_bytes": 8, "loss": loss},
        "probe": {"every_s": 20},  # in step with the straggler
        "arms": {"gossip": {"algorithm": algorithm}},
    }
    return gossim.run(scenario | changes, quiet=True, jobs=1)


def event_loop(end_s, rng=None, loss=0, crash_s=math.inf):
    """Return the three columns for pushes to random peers, or without `rng` in turn. Worker 3 may crash for good."""
    held, waiting, integrals = np.full(4, 0.25), np.zeros(4), np.zeros(4)
    events = [(step_s, "step", worker, 0) for worker, step_s in enumerate(STEP_S)]
    events = sorted([*events, (crash_s, "crash", 3, 0), (end_s, "end", 0, 0)])
    now_s = 0
    while now_s < end_s:
        total = held.sum() + waiting.sum() + sum(alpha for *_, alpha in events)
        integrals += held / total * (events[0][0] - now_s)
        now_s, kind, worker, alpha = heapq.heappop(events)

        if worker == 3 and now_s >= crash_s:
            held[worker] = waiting[worker] = 0
        elif kind == "arrival" and not (loss and rng.random() < loss):
            waiting[worker] += alpha
        elif kind == "step":
            offset = rng.integers(3) if rng else round(now_s / STEP_S[worker]) % 3
            heapq.heappush(events, (now_s + LATENCY_S, "arrival", (worker + 1 + offset) % 4, held[worker] / 2))
            heapq.heappush(events, (now_s + STEP_S[worker], "step", worker, 0))
            held[worker] = held[worker] / 2 + waiting[worker]
            waiting[worker] = 0

    up_s = np.array([end_s, end_s, end_s, min(crash_s, end_s)])
    shares = (integrals / up_s)[up_s >= end_s / 10]
    return [shares.max(), shares.min(), 1 - integrals.sum() / end_s]


@pytest.mark.parametrize("every_s", [0.7, 4, 100])
def test_the_means_are_exact_with_any_probes(every_s):
    tasks = per_seed(run(PushInTurn(), 41.5, probe={"every_s": every_s}))
    assert list(tasks.loc[0, COLUMNS]) == pytest.approx(event_loop(41.5), abs=1e-9)


@pytest.mark.parametrize(("end_s", "most_left"), [(20, 0.75), (2400, 2.0**-200)], ids=["short", "rescaled"])
def test_the_means_are_shares_of_the_weight_that_survives_a_crash(end_s, most_left):
    results = run(PushInTurn(), end_s, faults=[{"name": "crash", "workers": [3], "at_s": 6.5}])
    assert 0 < results.probes["alpha_sum"].iloc[-1] < most_left
    assert list(per_seed(results).loc[0, COLUMNS]) == pytest.approx(event_loop(end_s, crash_s=6.5), abs=1e-9)


def test_the_means_end_where_the_target_stops_the_run():
    stop = {"target": {"consensus_distance": 0.01}, "until": {"time_s": 400, "target": True}}
    task = per_seed(run(PushInTurn(), 400, problem="average", probe={"every_s": 1.5}, **stop)).loc[0]
    assert 0 < task["time_s"] < 100
    assert list(task[COLUMNS]) == pytest.approx(event_loop(task["time_s"]), abs=1e-9)


@pytest.mark.parametrize(("loss", "end_s"), [(0, 100), (0.8, 700)])
def test_random_pushes_agree_with_the_event_loop(loss, end_s):
    seeds = 12
    results = run(PUSH, end_s, loss, repeats=seeds)
    if loss:
        assert results.probes.groupby("seed")["alpha_sum"].last().max() < 2.0**-100

    measured = per_seed(results)[COLUMNS].to_numpy(float)
    expected = np.array([event_loop(end_s, np.random.default_rng(seed), loss) for seed in range(seeds)])
    error = np.sqrt((measured.var(axis=0, ddof=1) + expected.var(axis=0, ddof=1)) / seeds)
    np.testing.assert_array_less(abs(measured.mean(axis=0) - expected.mean(axis=0)), 5 * error)


@pytest.mark.parametrize(
    ("algorithm", "step_s", "column", "formula"),
    [
        (PUSH, 1, "largest_alpha", theory.push_weights),
        (PUSH, {"distribution": "expon", "scale": 1}, "largest_alpha", theory.push_weights),
        (PULL, {"distribution": "expon", "scale": 1}, "smallest_alpha", theory.pull_weights),
    ],
    ids=["push_constant", "push_random", "pull_random"],
)
def test_the_straggler_holds_the_share_of_the_closed_form(algorithm, step_s, column, formula):
    tasks = per_seed(run(algorithm, 600, latency_s=0, step_s=step_s, repeats=12))
    shares = tasks[column] / (1 - tasks["mean_alpha_in_flight"])  # the formulas count only what the workers hold
    assert shares.mean() == pytest.approx(formula(STEP_S)[0], abs=5 * shares.sem())
