"""A run, its figures and a sweep agree on the baseline, on who is slow, and on what went wrong."""

import re

import numpy as np
import pytest

import gossim
from gossim.algorithms import ALGORITHMS
from support.sweeps import speedups_in, table_on_screen

pytestmark = pytest.mark.system

RATE = "optimizer.learning_rate"
PUSH = {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}
QUADRATIC = {
    "workers": 4,
    "until": {"time_s": 12},
    "target": {"train_loss": 0.05},
    "problem": {"model": {"name": "quadratic", "dim": 4, "gradient_noise": 0.1}},
    "optimizer": {"learning_rate": 0.1},
    "compute": {"time_s": 0.1, "stragglers": [{"workers": [-1], "factor": 5}]},
    "network": {"latency_s": 0.001, "bandwidth_bytes_per_s": None},
    "probe": {"every_s": 0.25},
    "dtype": "float64",
    "arms": {"push": PUSH},
}
OWN_CLASSES = {"name": "digits", "partition": {"name": "classes", "per_worker": 2}}
NON_IID = {"problem": {"model": "logistic", "data": OWN_CLASSES, "batch_size": 4}, "probe": {"every_s": 10}}


def run(**sections):
    return gossim.run(QUADRATIC | sections, quiet=True)


class Synchronous(gossim.Algorithm):
    def worker(self, w):
        while True:
            g = yield from w.compute_gradient()
            w.step((yield from w.all_mean(g)))


class Forgets(gossim.Algorithm):
    """Returns to its start after 6 s."""

    def worker(self, w):
        start = w.x
        while True:
            w.step((yield from w.compute_gradient()))
            if w.now_s > 6:
                w.x = start


def test_each_point_has_the_baseline_and_the_speedup_of_its_run():
    backup = {"algorithm": {"name": "allreduce", "backup": 1}, "optimizer": {"learning_rate": 0.05}}
    scenario = gossim.load(QUADRATIC | {"arms": {"push": PUSH, "mine": Synchronous, "backup": backup}})
    key = "compute.stragglers.0.factor"
    found = speedups_in(gossim.sweep(scenario, {key: [1, 5]}, jobs=1, quiet=True)).query("arm == 'push'")
    assert list(found["baseline"]) == ["mine", "backup"]
    for factor, baseline, speedup in found[[key, "baseline", "speedup"]].to_numpy():
        results = gossim.run(scenario.override({key: factor}), quiet=True)
        assert speedup == results.speedups("push").loc[baseline, "speedup"]

        # "mine" is the baseline at first, and then waits much more than the baseline.
        assert [axes.get_title().split()[0] for axes in results.plot("overview").axes[:2]] == ["push", "mine"]


def test_an_arm_that_collapses_has_no_time_and_no_speedup_in_a_sweep():
    scenario = QUADRATIC | {"arms": {"forgets": Forgets, "allreduce": "allreduce"}}
    results = gossim.sweep(scenario, {"network.latency_s": [0.001, 0.002]}, jobs=1, quiet=True)
    assert results.table["time_to_target_s"].notna().all()
    assert len(re.findall("forgets +collapsed", table_on_screen(results))) == 2
    assert speedups_in(results)["speedup"].isna().all()
    assert np.isnan(results.plot()["sweep"].axes[0].lines[0].get_ydata().astype(float)).all()


@pytest.mark.parametrize("count", [1, 3, 4])
def test_the_screen_the_figures_and_the_shares_name_the_same_slow_workers(count):
    slow = list(range(count))
    cautious = {"algorithm": "allreduce", "optimizer": {"learning_rate": 0.02}}
    compute = {"time_s": 0.1, "stragglers": [{"workers": slow, "factor": 5}]}
    results = run(workers=5, compute=compute, arms={"push": PUSH, "allreduce": cautious}, until={"time_s": 20})
    assert results.shares("push").query("slow")["worker"].tolist() == slow
    labels = [band.get_label() for band in results.plot("alpha").axes[0].collections]
    assert [label for label in labels if "slow" in label] == [f"worker {worker} (slow)" for worker in slow]
    named = re.search(r"Workers? (.*?) takes? 5× as long", results.sentences()[0])[1]
    assert (named[0], named[-1]) == ("0", str(count - 1))


def test_a_curve_lasts_until_its_last_seed_stops():
    compute = {"time_s": {"distribution": "expon", "scale": 0.3}}
    results = run(repeats=3, compute=compute, until={"target": True, "time_s": 100})
    ends = results.probes.groupby("seed").last()
    assert ends["time_s"].nunique() > 1
    ends["steps_each"] = ends["gradient_steps"] / 4
    for figure, column in (("loss", "time_s"), ("loss_by_steps", "steps_each")):
        last = results.plot(figure).axes[0].lines[0].get_xydata()[-1]
        assert last == pytest.approx([ends[column].max(), ends["train_loss"].mean()])


@pytest.mark.parametrize("schedule", [{"name": "constant"}, {"name": "cosine", "over_steps": 60}])
def test_clients_that_are_rarely_drawn_are_not_called_neglected(schedule):
    results = run(
        **NON_IID,
        workers=40,
        compute={"time_s": 0.1, "stragglers": [{"fraction": 0.5, "factor": 2}]},
        optimizer={"learning_rate": 0.3, "schedule": schedule},
        arms=[{"name": "local_sgd", "period": 2, "clients_per_round": 4}],
    )
    assert len(results.shares("local_sgd").query("slow and share < fair_share / 2"))
    assert "unfair_share" not in set(results.diagnosis()["kind"])


def test_a_sampled_client_that_is_rarely_free_is_neglected():
    fedbuff = {"name": "fedbuff", "local_steps": 2, "buffer": 2, "clients_per_round": 4}
    assert "worker 4 is slow" in run(**NON_IID, workers=5, arms=[fedbuff]).diagnosis().to_csv()


def test_a_worker_with_a_slow_link_is_neglected_but_not_slow():
    rates = [1e8, 1e8, 1e8, 1e8, 3e3, 1e9]
    network = {"latency_s": 0.001, "bandwidth_bytes_per_s": {"up": rates, "down": rates}, "sharing": "fair"}
    fedbuff = {"name": "fedbuff", "local_steps": 2, "buffer": 2}
    results = run(**NON_IID, workers=5, compute={"time_s": 0.1}, network=network, arms=[fedbuff])
    assert "worker 4 takes few steps" in results.diagnosis().to_csv()
    assert "slow" not in str(results)


@pytest.mark.parametrize("prune", [False, True])
def test_tuning_warns_of_an_explosion_after_the_target(prune):
    sections = {"until": {"target": True, "time_s": 6}, "compute": {"time_s": 0.1}, "probe": {"every_s": 0.1}}
    unstable = {"name": "dpsgd", "order": "combine_then_adapt"}  # the other order tolerates the rate 0.1
    scenario = QUADRATIC | sections | {"topology": "ring", "arms": [unstable]}
    for rates, explodes in (([0.01, 0.1], True), ([0.01, 0.05], False)):
        tuned = gossim.tune(scenario, {RATE: rates}, seeds=1, prune=prune, quiet=True)
        assert tuned.results.has_stopped_tasks
        assert any("unstable after the target" in warning for warning in tuned.warnings) == explodes


class ByTheClock(gossim.Algorithm):
    def worker(self, w):
        while True:
            due_s = w.now_s + 0.55
            while w.now_s < due_s:
                w.step((yield from w.compute_gradient()))
            w.x = yield from w.all_mean(w.x)


class TimedCopy(ALGORITHMS["timed_local_sgd"]):
    name: str = ""


@pytest.mark.parametrize("algorithm", [{"name": "timed_local_sgd", "period_s": 0.5}, TimedCopy(period_s=2), ByTheClock])
def test_workers_that_average_by_the_clock_end_their_schedule_together(algorithm):
    """After 30 of 60 steps per worker, the rate is 0. The slow worker takes fewer than 30 steps in all."""
    optimizer = {"learning_rate": 0.01, "progress": "run", "schedule": {"name": "cosine", "over_steps": 30}}
    probes = run(until={"steps": 60}, optimizer=optimizer, arms={"arm": {"algorithm": algorithm}}).probes
    assert np.ptp(probes.loc[probes["gradient_steps"] > 4 * 35, "train_loss"]) < 1e-12


class Normalizes(gossim.Algorithm):
    """A client that divides by the norm of its gradient, and continues after its invitation has closed."""

    servers = 1

    def worker(self, w):
        while True:
            invitation = yield from w.invitation(3)
            (start,) = invitation.vectors
            w.x = start
            for _ in range(3):
                g = yield from w.compute_gradient()
                assert (yield from w.read(g.norm())) > 0
                w.step(g / g.norm())
            invitation.reply(w.x - start)

    def serve(self, server):
        while True:
            for weight, reply in (yield from server.invite(None, server.x, timeout_s=0.1)):
                server.x += weight * reply.vectors[0]


def test_a_late_client_gets_real_gradients():
    results = run(arms=[Normalizes], until={"time_s": 4})
    assert results.workers.query("worker == 3")["steps"].max() >= 3
    assert results.probes["train_loss"].iloc[-1] < results.probes["train_loss"].iloc[0]
