"""The time to agree again, against a closed form, and against dense probes of separate calm runs."""

from __future__ import annotations

import math
import re
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import gossim
from gossim.analysis import per_seed

STEP_S = 0.1
START_S = 4
END_S = 8
HALVES = [[0, 1, 2, 3], [4, 5, 6, 7]]

TRAINING = {
    "workers": 8,
    "until": {"time_s": 14},
    "problem": {"model": {"name": "quadratic", "dim": 20, "gradient_noise": 0.3, "optimum": {"distribution": "norm"}}},
    "optimizer": {"learning_rate": 0.02},
    "compute": {"time_s": STEP_S},
    "network": {"latency_s": 0.005},
    "heartbeat_timeout_s": 0.2,
}
DISTURBANCES = {
    "partition": {
        "network": {"latency_s": 0.005, "partitions": [{"from_s": START_S, "until_s": END_S, "groups": HALVES}]}
    },
    "crash": {"faults": [{"name": "crash", "workers": [2], "at_s": START_S, "back_after_s": 4, "parameters": "kept"}]},
    "slowdown": {
        "compute": {
            "time_s": STEP_S,
            "stragglers": [{"name": "temporary", "workers": [2], "factor": 30, "from_s": START_S, "until_s": END_S}],
        }
    },
}
ARMS = {
    "synchronous": {"algorithm": {"name": "allreduce", "timeout_s": 0.05}},
    "rounds": {"algorithm": {"name": "dpsgd", "timeout_s": 0.05}, "topology": "ring"},
    "push": {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}},
    "pull": {"algorithm": {"name": "gosgd_pull", "pull_probability": 0.3, "timeout_s": 0.05}},
    "periodic": {"algorithm": {"name": "local_sgd", "period": 5, "timeout_s": 0.05}},
}


def test_averaging_on_a_ring_recovers_at_the_rate_of_its_slowest_mode():
    """All workers wait during the partition. The values are an eigenvector, so each round multiplies them by λ₂."""
    workers = 16
    scenario = {
        "workers": workers,
        "topology": "ring",
        "until": {"time_s": 100},
        "problem": {"model": {"name": "average", "values": np.cos(2 * np.pi * np.arange(workers) / workers).tolist()}},
        "compute": {"time_s": 1},
        "network": {
            "latency_s": 0.001,
            "resend": True,
            "partitions": [{"from_s": 2.5, "until_s": 10, "groups": [list(range(8)), list(range(8, 16))]}],
        },
        "arms": ["dpsgd"],
    }
    factor = (1 + 2 * math.cos(2 * math.pi / workers)) / 3
    (time_s,) = gossim.run(scenario, quiet=True).disturbances["recovery_time_s"]
    assert time_s == pytest.approx(math.log(0.1) / math.log(factor), rel=0.15)


def distances_of(results, arm, seed, kind):
    rows = results.workers.query("arm == @arm and seed == @seed")
    affected = rows if kind == "partition" else rows.query("worker == 2")
    return affected.groupby("time_s")["distance"].mean().dropna()


def work_of(results, arm, seed):
    return results.probes.query("arm == @arm and seed == @seed").set_index("time_s")["gradient_steps"] / 8


def from_dense_probes(results, calm_results, arm, seed, kind, is_by_time):
    """Apply the definition to probes at a twentieth of a step, of a disturbed run and of a separate calm one."""
    distance = distances_of(results, arm, seed, kind)
    calm = distances_of(calm_results, arm, seed, kind)
    work = work_of(results, arm, seed)
    calm_work = work_of(calm_results, arm, seed)[calm.index]

    at = np.interp(distance.index, calm_work.index, calm_work) if is_by_time else work[distance.index]
    means = {steps: calm[abs(calm_work - steps) <= 5].mean() for steps in set(at)}
    level = np.maximum(1.2 * pd.Series([means[steps] for steps in at], distance.index), 1e-5 * distance.max())

    after = distance[END_S + 1e-9 :]
    at_end = after.index[:1] if kind == "crash" else distance[END_S - 1 : END_S - 1e-9].index
    disturbed = distance[at_end].mean()
    if not disturbed > level[at_end].mean():
        return math.nan

    steps = work[END_S:]
    step_s = (steps.index[-1] - END_S) / (steps.iloc[-1] - steps.iloc[0])
    excess = after - np.maximum(level[after.index], 0.1 * max(after.iloc[0], disturbed))
    for time_s in after.index[:-20]:
        step = excess[time_s : time_s + step_s]
        if step.mean() <= 0:
            return step[step <= 0].index[0] - END_S
    return math.inf


def agree(sampled_s, dense_s):
    """No value and a recovery within one step are the same up to that step."""
    sampled_s, dense_s = np.nan_to_num([sampled_s, dense_s], posinf=math.inf)
    return sampled_s == dense_s or abs(sampled_s - dense_s) <= max(STEP_S, min(sampled_s, dense_s) / 5)


# A worker that takes no steps falls behind only while the others still move towards the optimum.
STILL_MOVING = {
    "problem": {"model": {"name": "quadratic", "dim": 20, "gradient_noise": 0.3}, "start": 30},
    "optimizer": {"learning_rate": 0.005},
}


RATES = {
    "constant": ({"name": "constant"}, {"time_s": 14}),
    "seconds": ({"name": "cosine", "over_s": 16}, {"time_s": 14}),
    "steps": ({"name": "cosine", "over_steps": 140}, {"steps": 120}),
}


# A partition only delays an all-reduce, and the timeout of `dpsgd` does not give up on a slow neighbour.
ONLY_WAIT = {("partition", "synchronous"), ("partition", "periodic"), ("slowdown", "rounds")}


def final_loss(results, arm, seed):
    return results.probes.query("arm == @arm and seed == @seed")["train_loss"].iloc[-1]


def sampled_and_dense(rate, repeats=2):
    """Yield the recovery time of each task, and that of the reference."""
    schedule, until = RATES[rate]
    dense_probes = {"probe": {"every_s": STEP_S / 20, "recovery": False}}
    for kind, sections in DISTURBANCES.items():
        calm = TRAINING | {"arms": ARMS, "repeats": repeats, "until": until}
        if kind != "partition":
            calm |= STILL_MOVING
        calm["optimizer"] = calm["optimizer"] | {"schedule": schedule}

        dense = [gossim.run(each | dense_probes, quiet=True, jobs=1) for each in (calm | sections, calm)]
        for task in gossim.run(calm | sections, quiet=True, jobs=1).disturbances.itertuples():
            if (kind, task.arm) not in ONLY_WAIT:
                yield task.recovery_time_s, from_dense_probes(*dense, task.arm, task.seed, kind, rate == "seconds")
                continue

            # Waiting changes no parameter. On the ring, it changes which workers take the last steps.
            if rate == "steps" and kind == "partition":
                disturbed_loss, calm_loss = (final_loss(each, task.arm, task.seed) for each in dense)
                assert disturbed_loss == pytest.approx(calm_loss, rel=1e-5)
            yield task.recovery_time_s, math.nan


@pytest.mark.system
@pytest.mark.sample("steps")
@pytest.mark.parametrize("rate", RATES)
def test_nine_tasks_in_ten_agree_with_dense_probes(rate):
    pairs = list(sampled_and_dense(rate))
    assert sum(dense_s > STEP_S for _, dense_s in pairs) > len(pairs) / 3
    assert np.mean([agree(*pair) for pair in pairs]) >= 0.9


def recoveries(scenario):
    return [entry.get("recoveries") for entry in gossim.run(scenario, quiet=True, jobs=1).manifest["runs"]]


@pytest.mark.system
def test_workers_that_only_wait_are_not_disturbed():
    """The slowdown ends while the distance of local SGD is high. Push does not wait, so its worker falls behind."""
    arms = [{"name": "local_sgd", "period": 25}, {"name": "moshpit", "group_size": 2}, "dpsgd", "gosgd_push"]
    *waiting, (push_s,) = recoveries(TRAINING | STILL_MOVING | DISTURBANCES["slowdown"] | {"arms": arms})
    assert waiting == [["not disturbed"]] * 3
    assert push_s > 0


def test_the_headline_says_that_no_arm_has_extra_drift():
    scenario = TRAINING | DISTURBANCES["slowdown"] | {"arms": ["allreduce", "dpsgd"], "metric": "recovery_time_s"}
    assert "No arm has extra drift" in str(gossim.run(scenario, quiet=True, jobs=1))


@pytest.mark.system
def test_stopping_at_the_target_changes_no_earlier_recovery():
    """The crash delays the cosine, so the twin needs the position that the limit on steps gives."""
    optimizer = {"learning_rate": 0.005, "schedule": {"name": "cosine", "over_steps": 200}}
    scenario = TRAINING | STILL_MOVING | DISTURBANCES["crash"] | {"optimizer": optimizer, "arms": {"a": ARMS["rounds"]}}
    scenario |= {"until": {"steps": 200}, "probe": {"every_s": 0.5}}
    whole = gossim.run(scenario, quiet=True)
    target = {"train_loss": float(whole.probes.set_index("time_s")["train_loss"][12])}

    stopped = gossim.run(scenario | {"target": target, "until": {"steps": 200, "target": True}}, quiet=True)
    assert stopped.probes["time_s"].max() == 12
    assert 0 < stopped.disturbances["recovery_time_s"].item() == whole.disturbances["recovery_time_s"].item()


def test_a_twin_that_diverges_gives_no_time():
    """The task loses most of its steps in the outage, and so ends before its unstable rate overflows."""
    scenario = TRAINING | {"workers": 2, "arms": ["dpsgd"]}
    scenario["problem"] = {"model": {"name": "quadratic", "dim": 2, "condition_number": 1}}
    scenario["optimizer"] = {"learning_rate": 30, "schedule": {"name": "cosine", "over_s": 1000}}
    scenario["faults"] = [
        {"name": "crash", "workers": [0, 1], "at_s": 0.25, "back_after_s": 13.5, "parameters": "kept"}
    ]
    assert recoveries(scenario) == [["no calm run"]]


def test_the_twin_changes_no_table_and_can_be_switched_off():
    scenario = TRAINING | DISTURBANCES["crash"] | {"arms": {"push": ARMS["push"]}}
    with_twin, without = (gossim.run(scenario | {"probe": {"recovery": on}}, quiet=True) for on in (True, False))
    assert with_twin.probes.equals(without.probes)
    assert without.disturbances["recovery_time_s"].isna().all()


def test_a_large_problem_needs_the_key():
    problem = {"model": {"name": "quadratic", "dim": 1_000_001}}
    scenario = TRAINING | DISTURBANCES["crash"] | {"problem": problem, "arms": {"push": ARMS["push"]}}
    with pytest.raises(gossim.InputError, match="`probe.recovery: true`"):
        gossim.run(scenario | {"metric": "recovery_time_s"}, quiet=True)


@pytest.fixture(scope="module")
def crash():
    """Workers that never communicate cannot agree again, but worker 2 falls behind in push."""
    problem = {"model": {"name": "quadratic", "dim": 2, "condition_number": 1, "optimum": {"distribution": "norm"}}}
    arms = {
        "push": ARMS["push"] | {"faults": [DISTURBANCES["crash"]["faults"][0] | {"parameters": "reset"}]},
        "alone": {"algorithm": "sgd", "optimizer": {"learning_rate": 0.5}},
    }
    problem["start"] = 30
    scenario = TRAINING | DISTURBANCES["crash"] | {"problem": problem, "arms": arms, "metric": "recovery_time_s"}
    return gossim.run(scenario | {"optimizer": {"learning_rate": 0.1}}, quiet=True, jobs=1)


def test_an_arm_that_was_not_disturbed_has_no_value_and_no_rank(crash):
    times_s = per_seed(crash).set_index("arm")["recovery_time_s"]
    assert 0 < times_s["push"] < 6
    assert math.isnan(times_s["alone"])
    assert "no messages" in str(crash)
    assert "alone" not in crash.standings().index


def test_the_next_disturbance_or_the_end_makes_a_miss():
    partitions = [{"from_s": start_s, "until_s": start_s + 2, "groups": HALVES} for start_s in (2, 4.01)]
    scenario = TRAINING | {"network": {"latency_s": 0.005, "partitions": partitions}, "until": {"time_s": 6.05}}
    scenario |= {"problem": "average", "optimizer": None, "arms": {"rounds": ARMS["rounds"]}}
    results = gossim.run(scenario, quiet=True)
    assert list(results.disturbances["recovery_time_s"]) == [math.inf, math.inf]
    assert " > 0.01 s\n" in str(results)


def test_averaging_that_had_agreed_is_not_disturbed():
    scenario = TRAINING | DISTURBANCES["slowdown"] | {"problem": "average", "optimizer": None}
    assert gossim.run(scenario | {"arms": ["dpsgd"]}, quiet=True).disturbances["recovery_time_s"].isna().all()


def averaging_after_a_partition(arms, until_s, repeats):
    network = {"partitions": [{"from_s": 0, "until_s": 20, "groups": HALVES}]}
    scenario = {"workers": 8, "problem": "average", "network": network, "arms": arms, "metric": "recovery_time_s"}
    scenario |= {"compute": {"time_s": 1}, "until": {"time_s": until_s}, "repeats": repeats}
    return gossim.run(scenario, quiet=True, jobs=1)


def test_the_headline_and_compare_count_the_misses():
    complete = {"algorithm": {"name": "dpsgd", "timeout_s": 0.01}, "topology": "complete"}
    rare = {"algorithm": {"name": "gosgd_push", "push_probability": 0.01}}
    results = averaging_after_a_partition({"complete": complete, "rare": rare}, until_s=30, repeats=4)
    assert "misses its former range in 4 of 4 seeds" in " ".join(str(results).split())
    row = results.compare().set_index("measure").loc["recovery_time_s"]
    assert (row["first_reached"], row["second_reached"]) == (4, 0)


@pytest.mark.parametrize("repeats", [1, 8])
def test_arms_that_are_back_before_their_first_samples_tie(repeats):
    """Both average at the very end of the partition, but longer steps have later samples."""
    local = {"algorithm": {"name": "local_sgd", "period": 5}}
    arms = {"short": local, "long": local | {"compute": {"time_s": 4}}}
    results = averaging_after_a_partition(arms, until_s=40, repeats=repeats)
    assert "lower" not in str(results)

    # The sentence and both tables show the times as bounds.
    bounds = re.findall(r"≤[\d.]+ s", str(results))
    assert len(bounds) == 4
    assert re.findall(r"≤[\d.]+ s", str(results.with_metric("bias"))) == bounds[2:]


def test_a_disturbed_arm_without_a_value_gets_its_reason():
    network = {"partitions": [{"from_s": 1, "until_s": 2, "groups": HALVES}]}
    scenario = TRAINING | {"network": network, "until": {"time_s": 2}, "metric": "recovery_time_s"}
    text = str(gossim.run(scenario | {"arms": {"rounds": ARMS["rounds"], "push": ARMS["push"]}}, quiet=True, jobs=1))
    assert "still disturbed" in text
    assert "no extra drift" not in text


def test_tuning_refuses_it():
    scenario = TRAINING | DISTURBANCES["crash"] | {"arms": {"push": ARMS["push"]}}
    with pytest.raises(gossim.InputError, match="tuning cannot optimize"):
        gossim.tune(scenario, {"optimizer.learning_rate": [0.1, 0.2]}, metric="recovery_time_s")


def test_a_run_without_the_record_says_how_to_get_it(folder):
    gossim.run(TRAINING | DISTURBANCES["crash"] | {"arms": {"push": ARMS["push"]}}, "out", quiet=True)
    manifest = Path("out/manifest.json")
    manifest.write_text(manifest.read_text().replace('"recoveries"', '"other"'))
    with pytest.raises(gossim.InputError, match="was not recorded.* repeat the command"):
        gossim.Results.open("out").with_metric("recovery_time_s")


@pytest.mark.system
def test_an_arm_without_the_twin_is_not_called_undisturbed():
    arms = {"push": ARMS["push"] | {"probe": {"recovery": False}}, "rounds": ARMS["rounds"]}
    scenario = TRAINING | DISTURBANCES["crash"] | {"arms": arms, "metric": "recovery_time_s"}
    assert "not measured" in str(gossim.run(scenario, quiet=True, jobs=1))


@pytest.mark.parametrize("second", [{"at_s": 6, "back_after_s": 4, "parameters": "kept"}, {"at_s": 7}], ids=str)
def test_an_outage_that_ends_inside_another_has_no_time(second):
    (first,) = DISTURBANCES["crash"]["faults"]
    faults = [first, {"name": "crash", "workers": first["workers"], **second}]
    scenario = TRAINING | DISTURBANCES["crash"] | {"faults": faults, "arms": {"push": ARMS["push"]}}
    entry, *_ = gossim.run(scenario, quiet=True, jobs=1).manifest["runs"]
    assert entry["recoveries"][0] == "still disturbed"
