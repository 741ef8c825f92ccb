"""Two statements of one situation give the same numbers, the same disturbances, and equally strong controls."""

from __future__ import annotations

import math
from pathlib import Path

import pandas as pd
import pytest
import torch

import gossim

M = 6
BASE = {
    "workers": M,
    "until": {"time_s": 6},
    "problem": {"model": {"name": "quadratic", "dim": 4, "optimum": {"distribution": "norm"}, "gradient_noise": 0.1}},
    "optimizer": {"learning_rate": 0.05},
    "compute": {"time_s": 0.1},
    "network": {"latency_s": 0.02, "bandwidth_bytes_per_s": 1000},
    "probe": {"every_s": 1},
    "dtype": "float64",
    "arms": ["gosgd_push", "adpsgd", "dpsgd", "allreduce", {"name": "local_sgd", "period": 4}],
}
COLUMNS = ["time_s", "gradient_steps", "bytes_sent", "train_loss", "consensus_distance"]

FILES = {
    "outages.csv": "worker,down_s,up_s\n4,1.05,3.15\n5,1.05,3.15\n",
    "steps.csv": "worker,time_s\n" + "".join(f"{m},{0.4 if m == 5 else 0.1}\n" for m in range(M) for _ in range(100)),
}


def network(**keys):
    return {"network": BASE["network"] | keys}


def slow(*rules):
    return {"compute": {"time_s": 0.1, "stragglers": list(rules)}}


def matrix(entry):
    return [[0 if i == j else entry(i, j) for j in range(M)] for i in range(M)]


def graph(topology):
    return {"topology": topology, "arms": ["dpsgd", "gosgd_push", "adpsgd"]}


def down(*faults):
    return {"heartbeat_timeout_s": 0.5, "faults": list(faults)}


def until(**limits):
    return {"until": limits}


def schedule(name, **keys):
    return {"optimizer": BASE["optimizer"] | {"schedule": {"name": name, **keys}}}


def optimizer(**keys):
    return {"optimizer": BASE["optimizer"] | keys}


def cosine_in_steps(step):
    return (1 + math.cos(math.pi * min(1, step / 24))) / 2


def cosine_in_seconds(now_s):
    return (1 + math.cos(math.pi * min(1, now_s / 5))) / 2


def with_module(scheduler=None, *every, **keys):
    """Return a function for the sections of a small regression. An epoch has 6 steps of each worker."""

    def sections():
        random = torch.Generator().manual_seed(0)
        x = torch.randn(6 * M * 4, 3, generator=random)
        data = x, x @ torch.tensor([[1.0], [-2.0], [0.5]])
        module = torch.nn.Linear(3, 1)
        torch.nn.init.zeros_(module.weight)
        torch.nn.init.zeros_(module.bias)

        problem = {"model": module, "data": (data, data), "loss": "mse", "batch_size": 4}
        if scheduler is None:
            return {"problem": problem, **schedule(**keys)}
        sgd = torch.optim.SGD(module.parameters(), lr=0.05)
        return {"problem": problem, "optimizer": (sgd, scheduler(sgd), *every)}

    return sections


def linear_scheduler(sgd):
    return torch.optim.lr_scheduler.LinearLR(sgd, 1, 0, 24)


def step_scheduler(sgd):
    return torch.optim.lr_scheduler.StepLR(sgd, 2, 0.5)


HALVES = [[0, 1, 2], [3, 4, 5]]
STRAGGLER = slow({"workers": [5], "factor": 4})
CRASH = {"name": "crash", "workers": [4, 5], "at_s": 1.05}
RETURN = CRASH | {"back_after_s": 2.1, "parameters": "kept"}
IN_FILE = {"name": "availability", "file": "outages.csv", "parameters": "kept"}
SAME_OPTIMUM = {"problem": {"model": {"name": "quadratic", "dim": 4, "gradient_noise": 0.1}}}
COSINE = schedule("cosine", over_steps=24)
AFTER_CRASH = down(CRASH) | COSINE
BY_WORK = down(CRASH) | until(gradient_steps=24 * M)
BY_EPOCHS = down(CRASH) | until(epochs=4)
WATTS = {"watts": 600}  # a watt-hour per second for all workers

# The sections that both statements share, and those of each.
PAIRS = {
    "straggler_or_factors": ({}, STRAGGLER, slow({"name": "per_worker", "factor": [1] * 5 + [4]})),
    "straggler_or_temporary": (
        {},
        STRAGGLER,
        slow({"name": "temporary", "workers": [5], "factor": 4, "from_s": 0, "until_s": 1000}),
    ),
    "straggler_or_two_rules": ({}, STRAGGLER, slow({"workers": [5], "factor": 2}, {"workers": [5], "factor": 2})),
    "straggler_or_log": ({}, STRAGGLER, {"compute": {"time_s": {"replay": "steps.csv"}}}),
    "no_straggler_or_factor_1": ({}, {}, slow({"workers": [5], "factor": 1})),
    "no_straggler_or_late_one": (
        {},
        {},
        slow({"name": "temporary", "workers": [5], "factor": 4, "from_s": 100, "until_s": 200}),
    ),
    "latency_or_matrix": ({}, {}, network(latency_s={"unit": "s", "matrix": matrix(lambda i, j: 0.02)})),
    "bandwidth_or_matrix": (
        {},
        network(sharing="none"),
        network(sharing="none", bandwidth_bytes_per_s={"matrix": matrix(lambda i, j: 1000)}),
    ),
    "regions_or_matrix": (
        {},
        network(latency_s={"regions": HALVES, "within_s": 0.001, "between_s": 0.2}),
        network(latency_s={"unit": "s", "matrix": matrix(lambda i, j: 0.001 if i // 3 == j // 3 else 0.2)}),
    ),
    "no_loss_or_loss_0": ({}, {}, network(loss=0)),
    "ring_or_edges": ({}, graph("ring"), graph({"name": "edge_list", "edges": [[i, (i + 1) % M] for i in range(M)]})),
    "complete_or_edges": (
        {},
        graph("complete"),
        graph({"name": "edge_list", "edges": [[i, j] for i in range(M) for j in range(i)]}),
    ),
    # Outages.
    "crash_or_file": ({}, down(RETURN), down(IN_FILE)),
    "crash_or_file_with_straggler": (slow({"workers": [0], "factor": 4}) | SAME_OPTIMUM, down(RETURN), down(IN_FILE)),
    "crash_or_two_rules": ({}, down(RETURN), down(RETURN | {"workers": [4]}, RETURN | {"workers": [5]})),
    "no_regrouping_or_0_s": (down(RETURN), {}, {"regroup_s": 0}),
    # Limits that are never reached.
    "safety_steps": (STRAGGLER, {}, until(time_s=6, steps=100_000)),
    "safety_time": (STRAGGLER, until(steps=24), until(steps=24, time_s=1000)),
    "safety_steps_after_crash": (AFTER_CRASH, until(time_s=6, steps=100), until(time_s=6, steps=100_000)),
    "safety_time_after_crash": (AFTER_CRASH, until(steps=24), until(steps=24, time_s=1000)),
    "safety_work_after_crash": (AFTER_CRASH, until(steps=24), until(steps=24, gradient_steps=10**6)),
    "safety_steps_beside_work": (BY_WORK | COSINE, {}, until(gradient_steps=24 * M, steps=10**5)),
    "safety_energy_after_crash": (AFTER_CRASH | WATTS, until(steps=24), until(steps=24, energy_kwh=10)),
    "time_or_energy_after_crash": (AFTER_CRASH | WATTS, until(time_s=6), until(energy_kwh=0.006)),
    # Schedules.
    "schedule_or_function": (BY_WORK, COSINE, schedule(f"{__name__}:cosine_in_steps")),
    "schedule_or_function_of_time": (
        down(CRASH),
        schedule("cosine", over_s=5),
        schedule(f"{__name__}:cosine_in_seconds", unit="s"),
    ),
    "schedule_or_scheduler": (BY_WORK, with_module(name="linear", over_steps=24), with_module(linear_scheduler)),
    "schedule_or_epoch_scheduler": (
        BY_EPOCHS,
        with_module(name="step", over_epochs=2, factor=0.5),
        with_module(step_scheduler, "epoch"),
    ),
    "steps_or_epochs": (
        BY_EPOCHS,
        with_module(name="step", over_steps=12, factor=0.5),
        with_module(name="step", over_epochs=2, factor=0.5),
    ),
    "step_or_milestones": (
        BY_WORK,
        schedule("step", over_steps=10, factor=0.5),
        schedule("milestones", at_steps=[10, 20, 30], factor=0.5),
    ),
    "warmup_or_linear": (
        BY_WORK,
        schedule("warmup", over_steps=10),
        schedule("linear", over_steps=10, start_factor=0, final_factor=1),
    ),
    "constant_or_flat_schedule": (BY_WORK, {}, schedule("linear", over_steps=10, final_factor=1)),
    "schedule_or_that_of_a_group": (
        BY_WORK,
        COSINE,
        optimizer(groups=[{"pattern": "*", "schedule": {"name": "cosine", "over_steps": 24}}]),
    ),
    # Others.
    "rate_or_list": (STRAGGLER, {}, optimizer(learning_rate=[0.05] * M)),
    "no_momentum_or_momentum_0": (STRAGGLER, {}, optimizer(momentum=0)),
    "no_clipping_or_a_huge_norm": (STRAGGLER, {}, optimizer(clip_norm=1e12)),
    "last_worker_or_its_number": ({}, STRAGGLER, slow({"workers": [-1], "factor": 4})),
    "seconds_or_units": (
        {},
        STRAGGLER,
        {"compute": STRAGGLER["compute"] | {"time_s": "100ms"}} | network(latency_s="20ms"),
    ),
    "no_partition_or_late_one": (down(), {}, network(partitions=[{"groups": HALVES, "from_s": 100, "until_s": 200}])),
    "no_detector_or_idle_one": (STRAGGLER, {}, {"heartbeat_timeout_s": 1}),
    "no_crash_or_late_one": ({}, {}, down(CRASH | {"at_s": 100})),
}


def statements(name, folder):
    for file, text in FILES.items():
        Path(folder, file).write_text(text)
    shared, *both = PAIRS[name]
    return [BASE | shared | (own() if callable(own) else own) for own in both]


@pytest.mark.system
@pytest.mark.sample("crash_or_file", "safety_steps_after_crash", "safety_time_after_crash", "schedule_or_scheduler")
@pytest.mark.parametrize("name", PAIRS)
def test_the_arms_have_the_same_numbers(name, folder):
    first, second = (gossim.run(scenario, quiet=True, jobs=1) for scenario in statements(name, folder))
    pd.testing.assert_frame_equal(first.summary()[COLUMNS], second.summary()[COLUMNS], rtol=1e-6)

    end_s = first.probes["time_s"].max()
    listed = [results.disturbances.query(f"end_s < {end_s}").reset_index(drop=True) for results in (first, second)]
    pd.testing.assert_frame_equal(*listed, rtol=1e-6)


@pytest.mark.system
@pytest.mark.sample("crash_or_file_with_straggler", "schedule_or_function")
@pytest.mark.parametrize("name", PAIRS)
def test_the_controls_are_equally_strong(name, folder):
    """The controls may differ in a choice that has no effect, so the best one of each family is compared."""

    def best_of_families(scenario):
        summary = gossim.run(scenario | {"arms": scenario["arms"][:1]}, controls=True, quiet=True, jobs=1).summary()
        families = summary.groupby(summary.index.str.extract("^(sync|local|one)", expand=False))
        return families.agg({"gradient_steps": "max", "time_s": "min", "train_loss": "min"})

    first, second = map(best_of_families, statements(name, folder))
    pd.testing.assert_frame_equal(first, second, rtol=0.02)
