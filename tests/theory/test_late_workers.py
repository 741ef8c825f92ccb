"""With `stop: false`, a worker whose gradient is dropped starts the next one only when that would have ended."""

import re

import numpy as np
import pandas as pd
import pytest

import gossim
from gossim.algorithms import AnyCollective, RingCollective
from support.commands import gossim_command
from support.controls import stops_by_default
from support.interrupted import NEVER, Stopped
from support.scenarios import BASE

pytestmark = pytest.mark.system

FREE = {"latency_s": 0, "bandwidth_bytes_per_s": None}
ERRATIC = {"time_s": {"distribution": "lognorm", "s": 1, "scale": 0.1}}


def scenario(options, **sections):
    algorithm = {"name": "allreduce", "stop": False, **options}
    return BASE | {"network": FREE, "arms": {"arm": {"algorithm": algorithm}}} | sections


def replayed(folder, times):
    """Return the section `compute` with these step times, of shape (workers, steps)."""
    rows = [(rank, seconds) for rank, own in enumerate(times) for seconds in own]
    pd.DataFrame(rows, columns=["rank", "seconds"]).to_csv(folder / "steps.csv", index=False)
    return {"time_s": {"replay": str(folder / "steps.csv"), "worker": "rank", "column": "seconds", "at_end": "wrap"}}


def recurrence(times, rounds, backup=0, timeout_s=np.inf):
    """Return the end of the last round with free messages, and the number of gradients that it uses of each worker."""
    workers = np.arange(len(times))
    now = 0.0
    free = np.zeros(len(times))
    begun = np.zeros(len(times), dtype=int)
    used = np.zeros(len(times), dtype=int)
    for _ in range(rounds):
        begins = np.maximum(now, free)
        ends = begins + times[workers, begun]
        now = min(np.sort(ends)[-1 - backup], ends.min() + timeout_s)
        free = np.where(begins < now, ends, free)
        begun += begins < now
        used += ends <= now
    return now, used


@pytest.mark.parametrize("rule", [{"backup": 1}, {"backup": 3}, {"timeout_s": 0.2}, {"backup": 1, "timeout_s": 0.2}])
def test_rounds_follow_the_recurrence_exactly(rule, tmp_path):
    times = np.random.default_rng(0).lognormal(np.log(0.1), 1, (6, 80))
    end_s, used = recurrence(times, 60, **rule)
    task = scenario(rule, workers=6, compute=replayed(tmp_path, times), until={"gradient_steps": int(used.sum())})
    last = gossim.run(task, gradients=False, quiet=True).workers.groupby("worker").last()
    assert list(last["steps"]) == list(used)
    assert last["time_s"].max() == pytest.approx(end_s)


@pytest.mark.parametrize(
    ("faults", "steps"),
    [([], 4), ([{"name": "crash", "workers": [1], "at_s": 3.25, "back_after_s": 0.5, "parameters": "kept"}], 16)],
)
def test_a_stall_lasts_until_its_end_or_a_crash(faults, steps, tmp_path):
    """Worker 1 is the faster one from the end of its stall at 10 s, or from its return to the group at 4 s."""
    compute = replayed(tmp_path, [[1] * 40, [10] + [0.5] * 39])
    task = scenario({"backup": 1}, workers=2, compute=compute, faults=faults, until={"time_s": 12.1})
    results = gossim.run(task, gradients=False, quiet=True)
    assert results.workers.query("worker == 1")["steps"].max() == steps
    assert results.activities.query("worker == 1")["computing_s"].item() == pytest.approx(11.35 if faults else 12.1)


@pytest.mark.parametrize(
    "options",
    [
        {"backup": 2},
        {"timeout_s": 0.1, "buckets": 2},
        {"backup": 1, "compression": {"name": "top_k", "fraction": 0.5}, "error_feedback": 1.0},
        {"name": "demo", "timeout_s": 0.1, "sign": False, "chunk": 1},
    ],
)
def test_workers_stay_equal_and_learn_under_both_executors(options):
    faults = [{"name": "crash", "workers": [1], "at_s": 1, "back_after_s": 1, "parameters": "kept"}]
    task = scenario(options, compute=ERRATIC, network=BASE["network"], faults=faults, until={"steps": 30})
    probes = gossim.run(task, quiet=True).probes
    assert (probes["consensus_distance"] == 0).all()
    assert probes["train_loss"].iloc[-1] < probes["train_loss"].iloc[0] / 2
    pd.testing.assert_frame_equal(probes, gossim.run(task, executor="reference", quiet=True).probes)


def test_only_an_unstated_rule_is_named_also_in_a_stored_run(tmp_path):
    rules = {"unstated": {"backup": 1}, "stated": {"backup": 1, "stop": True}, "never_late": {"timeout_s": 100}}
    arms = {name: {"algorithm": {"name": "allreduce", **rule}} for name, rule in rules.items()}
    summary = gossim.run(scenario({}, compute=ERRATIC, arms=arms), tmp_path, quiet=True).summary()
    assert summary.loc["unstated"].equals(summary.loc["stated"])
    assert 'In "unstated", a late worker abandons its step' in str(gossim.Results.open(tmp_path))


def test_an_interrupted_run_resumes_to_the_same_tables(tmp_path):
    task = scenario({"backup": 2}, compute=ERRATIC, until={"time_s": 60}, probe={"every_s": 1})
    with pytest.raises(KeyboardInterrupt):
        gossim.run(task, tmp_path, progress=Stopped(0, 30), checkpoint_every_s=0, quiet=True)
    progress = Stopped(NEVER)
    resumed = gossim.run(task, tmp_path, progress=progress, quiet=True)
    whole = gossim.run(task, quiet=True)
    assert progress.resumed_after
    pd.testing.assert_frame_equal(resumed.probes, whole.probes, check_exact=True)
    pd.testing.assert_frame_equal(resumed.timeline, whole.timeline, check_exact=True)


def test_a_recovery_during_a_stall_gives_no_warning(caplog):
    faults = [{"name": "crash", "workers": [0], "at_s": 2, "back_after_s": 1, "parameters": "kept"}]
    sections = {"workers": 6, "repeats": 10, "compute": ERRATIC, "network": FREE | {"latency_s": 0.001}}
    gossim.run(scenario({"backup": 2, "timeout_s": 0.1}, faults=faults, until={"time_s": 6}, **sections))
    assert "recovered worker" not in caplog.text


@pytest.mark.parametrize(("name", "stops"), [("allreduce", True), ("ringmaster", True), ("rennala", False)])
def test_a_users_copy_gets_the_rule_of_the_original(name, stops, folder):
    assert gossim_command("new", name, cwd=folder).returncode == 0
    copied = re.search(rf"my_{name}:\w+", (folder / f"my_{name}.yaml").read_text(encoding="utf-8"))[0]
    assert stops_by_default({"name": copied}) == stops_by_default({"name": name}) == stops


class StopsAveraging(gossim.Algorithm):
    stop: bool = True

    def worker(self, w):
        group = yield from w.group(stop=False)
        while not (self.stop and w.steps >= 200):
            w.step((yield from w.all_mean((yield from w.compute_gradient(group=group)), group=group)))


class CopyOfAllReduce(gossim.Algorithm):
    stop: bool = True
    collective: AnyCollective = RingCollective()

    def worker(self, w):
        group = yield from w.group(self.collective, backup=1, stop=self.stop)
        while True:
            w.step((yield from w.all_mean((yield from w.compute_gradient(group=group)), group=group)))


def test_only_a_stop_that_reaches_the_group_is_the_rule_for_late_workers():
    assert stops_by_default({"name": f"{__name__}:CopyOfAllReduce"})
    assert not stops_by_default({"name": f"{__name__}:StopsAveraging"})
