"""A schedule has one position for the whole run, also with slow, late and failed workers, and in custom algorithms."""

from __future__ import annotations

import logging
import time
from unittest import mock

import pytest
import torch

import gossim
from support.algorithms import ALGORITHMS, UNRELIABLE
from support.drawn_parts import Twice

pytestmark = pytest.mark.usefixtures("sparse_distances")

LINEAR = {"learning_rate": 0.1, "schedule": {"name": "linear", "over_steps": 40}}
CLUSTER = {"workers": 4, "problem": {"model": {"name": "quadratic", "dim": 2}}, "optimizer": LINEAR}
SLOW = {"compute": {"time_s": 1, "stragglers": [{"workers": [3], "factor": 5}]}, "until": {"steps": 40}}


class Alone(gossim.Algorithm):
    def worker(self, w):
        while True:
            w.log("rate", w.learning_rate)
            yield from w.local_steps(1)


def last_rates(scenario):
    logs = gossim.run(CLUSTER | scenario | {"arms": {"alone": Alone()}}, quiet=True).logs
    return logs.groupby("worker")["value"].last()


def test_a_slow_worker_decays_with_the_run():
    assert last_rates(SLOW).max() < 0.01
    assert last_rates(SLOW | {"optimizer": LINEAR | {"progress": "own"}})[3] > 0.07


@pytest.mark.parametrize(
    ("limit", "position"),
    [({}, 30), ({"steps": 31}, 14), ({"steps": 10**6}, 14)],
    ids=["time", "near_work", "far_work"],
)
def test_a_crash_delays_the_decay_exactly_if_work_is_limited(limit, position):
    crash = {"name": "crash", "workers": [2, 3], "at_s": 0.5}
    rates = last_rates({"compute": {"time_s": 1}, "until": {"time_s": 30.5} | limit, "faults": [crash]})
    assert rates[0] == pytest.approx(0.1 * (1 - position / 40), abs=0.1 / 40)


def test_a_crash_does_not_delay_the_decay_of_a_server():
    """The survivors see the same objective, so only a rate that has reached 0 keeps the noise from moving the model."""
    scenario = CLUSTER | {
        "problem": {"model": {"name": "quadratic", "dim": 2, "gradient_noise": 1}},
        "compute": {"time_s": 1},
        "until": {"time_s": 60},
        "faults": [{"name": "crash", "workers": [2, 3], "at_s": 0.5}],
        "arms": {"server": {"algorithm": {"name": "downpour", "timeout_s": 1}}},
    }
    losses = gossim.run(scenario, quiet=True).probes.set_index("time_s")["train_loss"]
    assert losses[45:].nunique() == 1
    assert losses[30:35].nunique() > 1


ASKED = []


def recorded(position):
    ASKED.append(position)
    return 1 / (1 + position / 20)


RECORDED = {"name": f"{__name__}:recorded"}
CRASH = {"faults": [{"name": "crash", "workers": [2, 3], "at_s": 4.5}], "heartbeat_timeout_s": 0.25}


def asked(algorithm, **sections):
    """Return the positions above 0 of the optimizer steps of a run of 40 steps per worker, in order."""
    scenario = CLUSTER | {
        "optimizer": {"learning_rate": 0.01, "schedule": RECORDED},
        "compute": {"time_s": 1},
        "network": {"latency_s": 0.001, "bandwidth_bytes_per_s": 1e9},
        "until": {"steps": 40},
        "probe": {"every_s": 1000},
        "arms": {"arm": {"algorithm": algorithm}},
    }
    loaded = gossim.load(scenario | sections)
    ASKED.clear()
    with mock.patch("gossim.timing.nodes.mistakes._share_of_peak", return_value=None):  # it asks again at the end
        gossim.run(loaded, quiet=True, jobs=1)
    return [position for position in ASKED if position]  # validation asks for position 0 too


@pytest.mark.parametrize("name", ["allreduce", "dpsgd"])
def test_the_survivors_of_a_crash_share_the_position_of_the_work(name):
    """Four workers take the steps 0 to 3. Before step k >= 4, the work is 16 + 2 (k - 4)."""
    expected = [k for k in (1, 2, 3) for _ in range(4)]
    expected += [(16 + 2 * (k - 4)) // 4 for k in range(4, 76) for _ in range(2)]
    assert asked({"name": name}, **CRASH) == expected


def test_without_a_limit_on_work_a_round_has_its_number():
    positions = asked({"name": "dpsgd"}, **CRASH, until={"time_s": 20.9})
    assert sorted(set(positions)) == list(range(1, 20))


def test_dropped_gradients_are_no_work():
    """Each round has three gradients, and all four workers apply their mean at one rate."""
    positions = asked({"name": "allreduce", "backup": 1}, compute=SLOW["compute"])
    assert positions == [3 * k // 4 for k in range(2, 54) for _ in range(4)]


@pytest.mark.parametrize("name", ["dpsgd", "local_sgd", "moshpit"])
def test_a_slowdown_moves_no_position_in_shared_rounds(name):
    slow, calm = (sorted(asked(ALGORITHMS[name], **sections)) for sections in (SLOW, {}))
    assert slow[:140] == calm[:140]  # at the end, a fast group may be a round ahead


@pytest.mark.parametrize("factor", [5, 1000])
@pytest.mark.parametrize(("until", "end"), [({"steps": 40}, 40), ({"time_s": 70}, 60)], ids=["work", "time"])
def test_a_late_worker_decays_with_the_others(until, end, factor):
    """A round has three steps, and lasts 3.5 s. The slow worker's steps must not be behind at the end."""
    compute = {"time_s": 1, "stragglers": [{"workers": [3], "factor": factor}]}
    positions = asked({"name": "local_sgd", "period": 3, "timeout_s": 0.5}, compute=compute, until=until)
    assert end - 3 <= max(positions) <= end
    assert min(positions[-30:]) >= end - 18


def test_the_outer_schedule_ends_with_the_run():
    """After the crash, 76 steps make 19 rounds, and the schedule has 10."""
    algorithm = {"name": "diloco", "period": 4, "outer": {"learning_rate": 0.5, "schedule": RECORDED}}
    positions = asked(algorithm, **CRASH, optimizer={"learning_rate": 0.01})
    assert positions == sorted(positions)
    assert positions[-1] == 9


CONDITIONS = {
    "slow": {"compute": SLOW["compute"]},
    "crash": CRASH,
    "churn": {
        "faults": [{"name": "churn", "fraction": 0.75, "mean_up_s": 8, "mean_down_s": 8, "parameters": "kept"}],
        "heartbeat_timeout_s": 0.25,
    },
}
ALL_UP = {name for name, cls in gossim.algorithms.ALGORITHMS.items() if cls.all_up}
ALL_UP |= {"sgp", "osgp"}  # they lose their weight, and diverge
CASES = [(name, each) for name in ALGORITHMS for each in CONDITIONS if each == "slow" or name not in ALL_UP]


@pytest.mark.sample("eager_sgd-slow", "hierarchical-slow", "prague-crash", "scaffold-churn", "swift-churn")
@pytest.mark.parametrize(("name", "condition"), CASES)
def test_every_schedule_is_half_way_at_half_of_the_work(name, condition):
    """The tolerance is two rounds of three steps."""
    algorithm = ALGORITHMS[name] if condition == "slow" else UNRELIABLE[name]
    positions = asked(algorithm, **CONDITIONS[condition] | {"until": {"steps": 80}})
    first_late = next(index for index, position in enumerate(positions) if position >= 40)
    assert first_late / len(positions) == pytest.approx(0.5, abs=6 / 80)
    assert max(positions) == pytest.approx(79, abs=6)


class ByClock(gossim.Algorithm):
    """Averages the gradients of five seconds, and steps with the mean."""

    def worker(self, w):
        while True:
            end_s = w.now_s + 5
            total = w.zeros()
            while w.now_s < end_s:
                total += yield from w.compute_gradient()
            mean = yield from w.all_mean(total / 5)
            yield w.wait(0.01)
            w.step(mean)


class OuterByClock(gossim.Algorithm):
    outer: gossim.algorithms.SharedOptimizer

    def worker(self, w):
        outer = w.optimizer_on(w.x, self.outer, 5)
        while True:
            end_s = w.now_s + 5
            while w.now_s < end_s:
                yield from w.local_steps(1)
            outer.step(outer.x - (yield from w.all_mean(w.x)))
            w.x = outer.x


class TalksByClock(ByClock):
    def worker(self, w):
        print("printed by", w.index, "at", time.time())
        logging.getLogger("talks").warning("logged by %d", w.index)
        yield from super().worker(w)


def test_the_members_of_an_average_apply_it_at_one_rate():
    probes = gossim.run(CLUSTER | SLOW | {"arms": {"timed": ByClock()}}, quiet=True).probes
    assert probes["consensus_distance"].max() == 0
    assert probes["train_loss"].iloc[-1] < probes["train_loss"].iloc[0]


def test_the_members_of_an_average_share_the_position_of_their_outer_optimizers():
    """The ninth average is the last. Its 36 steps per worker are seven periods of five, and the first has number 0."""
    algorithm = OuterByClock(outer={"learning_rate": 0.5, "schedule": RECORDED})
    assert asked(algorithm, **SLOW, optimizer={"learning_rate": 0.01})[-4:] == [6] * 4


class ReadsRate(gossim.Algorithm):
    steps: bool

    def uses_restart(self):
        return True

    def worker(self, w):
        while True:
            yield from w.checkpoint()
            mean = yield from w.all_mean((yield from w.compute_gradient()))
            if self.steps:
                w.step(mean)
            else:
                w.x -= w.learning_rate * mean


def test_a_restart_goes_back_in_the_schedule_without_the_optimizer_too():
    crash = {"name": "crash", "workers": [3], "at_s": 14.5, "back_after_s": 1, "parameters": "kept"}
    sections = {"faults": [crash], "restart": {"checkpoint_every_s": 9.5, "load_s": 1}}
    expected = [k for k in (*range(1, 14), *range(10, 40)) for _ in range(4)]
    for steps in (True, False):  # a replay without the crash follows
        assert asked(ReadsRate(steps=steps), **sections)[: len(expected)] == expected


def test_printing_changes_no_result_and_the_preview_is_silent(capsys, caplog):
    plain, talking = (
        gossim.run(CLUSTER | SLOW | {"arms": {"timed": algorithm}}, quiet=True, jobs=1).probes
        for algorithm in (ByClock(), TalksByClock())
    )
    assert talking["train_loss"].tolist() == plain["train_loss"].tolist()
    assert capsys.readouterr().out.count("printed by 0") == 1
    assert caplog.messages.count("logged by 0") == 1


@pytest.mark.parametrize("name", ["gosgd_push", "dpsgd"])
@pytest.mark.parametrize("faults", [CRASH, {}], ids=["crash", "calm"])
def test_a_decay_that_lost_steps_have_delayed_is_reported(name, faults, caplog):
    """Four workers could take their 160 steps in 40 s. With a latency, or after a crash, they do not."""
    scenario = CLUSTER | faults | {"compute": {"time_s": 1}, "network": {"latency_s": 0.2}, "arms": [name]}
    gossim.run(scenario | {"until": {"steps": 40, "time_s": 41}}, quiet=True)
    assert ("lost steps had delayed the learning-rate schedule" in caplog.text) == bool(faults)


@pytest.mark.parametrize("name", ["gosgd_push", "dpsgd"])
@pytest.mark.parametrize(("milestone", "is_delayed"), [(2, False), (10, True)])
def test_a_finished_decay_was_delayed_only_if_it_followed_the_crash(name, milestone, is_delayed, caplog):
    optimizer = {"learning_rate": 0.01, "schedule": {"name": "milestones", "at_steps": [milestone]}}
    scenario = CLUSTER | CRASH | {"optimizer": optimizer, "compute": {"time_s": 1}, "arms": [name]}
    gossim.run(scenario | {"until": {"steps": 40, "time_s": 41}}, quiet=True)
    assert ("lost steps had delayed the learning-rate schedule" in caplog.text) == is_delayed


def test_the_speed_scales_the_position_and_rounds_down():
    optimizer = {"learning_rate": 0.01, "schedule": RECORDED, "schedule_speed": 1 / 3}
    assert asked({"name": "sgd"}, workers=1, optimizer=optimizer) == [k // 3 for k in range(3, 40)]


COSINE = {"learning_rate": 0.1, "schedule": {"name": "cosine", "over_steps": 40}}
UNFINISHED = "of its peak"


@pytest.mark.parametrize(
    ("sections", "is_said"),
    [
        ({"until": {"time_s": 40}}, True),
        ({"until": {"time_s": 400}}, False),
        ({"until": {"steps": 40}}, False),
        ({"until": {"time_s": 40}, "optimizer": COSINE | {"schedule": {"name": "cosine", "over_s": 40}}}, False),
    ],
    ids=["apart", "both_finished", "limit_on_work", "schedule_in_seconds"],
)
def test_the_screen_says_if_arms_end_at_different_points_of_a_decay(sections, is_said):
    scenario = CLUSTER | SLOW | {"optimizer": COSINE, "arms": ["allreduce", "gosgd_push"]} | sections
    screen = " ".join(str(gossim.run(scenario, quiet=True)).split())
    assert (UNFINISHED in screen) == is_said


class Polling(gossim.Algorithm):
    """Steps until its neighbours' messages have arrived."""

    def worker(self, w):
        while True:
            w.tell(w.x)
            w.expect(w.neighbours())
            yield from w.local_steps(1)
            while (yield from w.gathered(wait=False)) is None:
                yield from w.local_steps(1)
            w.round += 1


def test_workers_that_step_while_they_wait_decay_with_the_run():
    assert max(asked(Polling(), **SLOW)) in (39, 40)


SPLITS = {
    "crash": {"topology": "chain", "faults": [{"name": "crash", "workers": [1], "at_s": 4.5}]},
    "partition": {
        "network": {"latency_s": 0, "partitions": [{"from_s": 4.5, "until_s": 1e4, "groups": [[0, 1], [2, 3]]}]}
    },
}


@pytest.mark.parametrize("split", SPLITS)
@pytest.mark.parametrize("name", ["dpsgd", "hop"])
def test_both_parts_of_a_split_graph_decay_with_the_run(name, split):
    """The part without the straggler takes far more than 40 steps."""
    positions = asked({"name": name}, **SLOW | SPLITS[split], heartbeat_timeout_s=0.25)
    assert max(positions) in (39, 40)
    assert min(positions[-20:]) >= 33


@pytest.mark.parametrize("algorithm", [Twice(timeout_s=5.6), {"name": "dpsgd"}], ids=["twice", "dpsgd"])
def test_a_crash_between_a_gradient_and_its_step_does_not_move_the_schedule(algorithm):
    """Both wait for their neighbours before they step. Each of about 100 crashes could move the schedule by a step."""
    churn = {"name": "churn", "mean_up_s": 12, "mean_down_s": 2.4, "parameters": "kept"}
    sections = {"topology": "ring", "network": {"latency_s": 1.5}, "faults": [churn], "heartbeat_timeout_s": 1}
    assert max(asked(algorithm, **sections, until={"steps": 128})) == pytest.approx(127, abs=3)


class OwnPeriods(gossim.Algorithm):
    def worker(self, w):
        while True:
            yield from w.local_steps(1 + w.index)
            w.x = yield from w.all_mean(w.x)


@pytest.mark.parametrize(("over_steps", "is_said"), [(100, True), (1000, False)])
def test_workers_with_unequal_periods_are_said_to_end_far_apart(over_steps, is_said, caplog):
    """They take 16 to 64 steps, and so end at 85% to 37% of the rate, or at 98% to 94%."""
    optimizer = {"learning_rate": 0.1, "schedule": {"name": "linear", "over_steps": over_steps}}
    gossim.run(CLUSTER | SLOW | {"optimizer": optimizer, "arms": [OwnPeriods]}, quiet=True)
    assert ("far apart in the learning-rate schedule" in caplog.text) == is_said


@pytest.mark.parametrize(("progress", "is_said"), [("own", True), ("run", False)])
def test_a_scheduler_that_fast_workers_overrun_is_reported(progress, is_said, caplog):
    samples = torch.eye(2).repeat(4, 1), torch.linspace(0, 1, 8)[:, None]
    model = torch.nn.Linear(2, 1)
    sgd = torch.optim.SGD(model.parameters(), lr=0.01)
    scenario = CLUSTER | SLOW | {"arms": ["gosgd_push"]}
    scenario["problem"] = {"model": model, "data": (samples, samples), "loss": "mse", "batch_size": 2}
    scenario["optimizer"] = sgd, torch.optim.lr_scheduler.CosineAnnealingLR(sgd, T_max=40)
    gossim.run(gossim.load(scenario).override({"optimizer.progress": progress}), quiet=True)
    assert ("their schedulers continued beyond that step" in caplog.text) == is_said


@pytest.mark.parametrize(("factor", "is_said"), [(1, True), (5, False)])
def test_own_schedules_have_overrun_after_a_crash_only_if_the_slowest_has(factor, is_said, caplog):
    """The two survivors take 76 steps each, or 127 and 28 if one of them is slow."""
    compute = {"time_s": 1, "stragglers": [{"workers": [0], "factor": factor}]}
    sections = {"compute": compute, "optimizer": LINEAR | {"progress": "own"}, "arms": ["gosgd_push"]}
    gossim.run(CLUSTER | SLOW | CRASH | sections, quiet=True)
    assert ("the others ran the learning-rate schedule to step 76 instead of 40" in caplog.text) == is_said
    assert ("the others ran" in caplog.text) == is_said


def test_a_run_that_stops_at_its_target_reports_no_delayed_decay(caplog):
    until = {"steps": 40, "time_s": 1000, "target": True}
    scenario = CLUSTER | CRASH | {"compute": {"time_s": 1}, "probe": {"every_s": 1}, "arms": ["dpsgd"]}
    losses = gossim.run(scenario | {"until": {"steps": 40}}, quiet=True).probes.set_index("time_s")["train_loss"]
    stopped = gossim.run(scenario | {"until": until, "target": {"train_loss": losses[35]}}, quiet=True)
    assert 35 <= stopped.probes["time_s"].iloc[-1] < 50
    assert "had delayed" not in caplog.text


def test_a_round_with_a_returning_worker_alone_in_it_excuses_no_steps():
    """Worker 1 takes the steps 0 to 2 alone, and goes back to step 1 of worker 0, which still takes its three.

    Step 3 then follows 5 + 3 steps of two workers.
    """
    crash = {"name": "crash", "workers": [1], "at_s": 0.5, "back_after_s": 1, "parameters": "kept"}
    compute = {"time_s": 1, "stragglers": [{"workers": [0], "factor": 4}]}
    positions = asked({"name": "local_sgd", "period": 3, "timeout_s": 0.5}, workers=2, compute=compute, faults=[crash])
    assert positions[:6] == [1, 2, 1, 2, 1, 4]


class GossipsFirst(gossim.Algorithm):
    """Its all-reduce comes too late for the preview."""

    def worker(self, w):
        while w.round < 10:
            gradient = yield from w.compute_gradient()
            w.x = yield from w.gossip(w.x - w.learning_rate * gradient)
        w.x = yield from w.all_mean(w.x)
        while True:
            gradient = yield from w.compute_gradient()
            w.x -= w.learning_rate * (yield from w.all_mean(gradient))


def test_workers_that_all_reduce_after_a_crash_in_gossip_stay_equal():
    crash = {"faults": [{"name": "crash", "workers": [2], "at_s": 4.5}], "compute": {"time_s": 1}}
    scenario = CLUSTER | CRASH | crash | {"until": {"steps": 40}, "network": {"latency_s": 0.01}}
    probes = gossim.run(scenario | {"arms": [GossipsFirst]}, quiet=True).probes
    assert probes.query("time_s > 12")["consensus_distance"].max() == 0


class StepsTwice(gossim.Algorithm):
    def worker(self, w):
        while True:
            yield from w.local_steps(1)
            w.step(w.x - (yield from w.all_mean(w.x)))


def test_a_return_does_not_move_an_optimizer_that_steps_twice_for_each_gradient():
    outage = {"name": "crash", "workers": [3], "at_s": 20.5, "back_after_s": 2, "parameters": "kept"}
    assert max(asked(StepsTwice(), **CRASH | {"faults": [outage]})) == pytest.approx(79, abs=2)


class OuterGossip(gossim.Algorithm):
    outer: gossim.algorithms.SharedOptimizer

    def worker(self, w):
        outer = w.optimizer_on(w.x, self.outer, 2)
        while True:
            yield from w.local_steps(2)
            number = w.round
            outer.step(outer.x - (yield from w.gossip(w.x)), at=number)
            w.x = outer.x


@pytest.mark.parametrize("back", [{}, {"back_after_s": 40, "parameters": "kept"}], ids=["gone", "back"])
def test_an_outer_schedule_ends_with_the_run_on_a_split_graph(back):
    algorithm = OuterGossip(outer={"learning_rate": 0.5, "schedule": RECORDED})
    outage = {"topology": "chain", "faults": [{"name": "crash", "workers": [1], "at_s": 4.5} | back]}
    positions = asked(algorithm, **SLOW | CRASH | outage, optimizer={"learning_rate": 0.01})
    assert max(positions) == pytest.approx(19, abs=1)


class Accumulates(gossim.Algorithm):
    def worker(self, w):
        while True:
            total = w.zeros()
            for _ in range(4):
                total += yield from w.compute_gradient()
            w.step(total / 4)
            w.x = yield from w.gossip(w.x)


def test_a_worker_that_returns_alone_skips_as_many_steps_as_its_optimizer_would_have_taken():
    """Worker 1 takes 20 gradients and five steps before it fails too. Worker 0 then takes the other 60 gradients."""
    first = {"name": "crash", "workers": [0], "at_s": 4.5, "back_after_s": 17, "parameters": "kept"}
    second = {"name": "crash", "workers": [1], "at_s": 20.5}
    positions = asked(Accumulates(), workers=2, faults=[first, second], until={"time_s": 82})
    assert max(positions) == 19
