"""Estimates from a scenario agree with its run, and impossible runs are refused before they start."""

from __future__ import annotations

import sys
import time
from pathlib import Path
from typing import Any

import pytest

import gossim
from gossim import InputError
from gossim.scenario.estimates import limits
from gossim.scenario.estimates.cost import cost
from gossim.scenario.estimates.gpu_memory import gpu_memory
from gossim.scenario.estimates.limits import require_feasible
from gossim.scenario.estimates.machine import machine_bytes
from support.commands import ROOT, gossim_command
from support.engine import gradients_of
from support.files import read_yaml
from support.problems import PROBLEMS
from support.processes import ran
from support.registry import ALGORITHMS as REGISTRY
from support.registry import TOPOLOGIES
from support.runs import untrusted
from support.scenarios import only_arm, scenario, world_of
from support.speed import UNIT_S

SOME_TIME: dict[str, Any] = {"until": {"time_s": 30}, "workers": 8, "probe": {"every_s": 1.0}}
CLUSTERS: dict[str, dict[str, Any]] = {
    "even": {},
    "slow_links": {"network": {"latency_s": 0.15, "bandwidth_bytes_per_s": 1e4, "sharing": "none"}},
    "straggler": {"compute": {"time_s": 0.1, "stragglers": [{"workers": [3], "factor": 5}]}},
    "exponential": {"compute": {"time_s": {"distribution": "expon", "scale": 0.1}}},
    "heavy_tail": {"compute": {"time_s": {"distribution": "lomax", "c": 0.9, "scale": 0.05}}},
}


def part(amounts, name):
    (amount,) = [amount for what, amount in amounts.items() if what.startswith(name)]
    return amount


@pytest.mark.sample("even", "straggler", "heavy_tail")
@pytest.mark.parametrize("cluster", CLUSTERS)
def test_steps_of_workers_that_never_wait_are_estimated_within_a_factor_of_two(cluster):
    described = scenario(**{**SOME_TIME, **CLUSTERS[cluster]})
    steps = gossim.run(described, gradients=False).probes["gradient_steps"].max()
    assert steps / 2 < cost(described.arms["arm"]).steps < 2 * steps


def test_a_run_whose_pace_the_network_sets_is_not_rejected():
    described = scenario(algorithm={"name": "allreduce"}, compute={"time_s": 1e-9}, until={"time_s": 100})
    assert require_feasible(described) is None


def test_attention_takes_memory_by_the_square_of_the_context() -> None:
    """10 samples, 4 heads and 20,000 tokens are 64 GB for one layer's scores alone."""
    data = {"name": "python_source", "context": 20_000}
    model = {"name": "gpt", "layers": 1, "width": 64, "heads": 4}
    with pytest.raises(InputError, match="for data and minibatches .workers, problem.batch_size, problem.data"):
        require_feasible(scenario(workers=2, problem={"model": model, "data": data, "batch_size": 10}))


def test_parameters_of_a_custom_algorithm_are_not_interpreted() -> None:
    """Before it is imported, a command knows only their names, which built-in algorithms may have too."""
    words = ("compression", "timeout_s", "peers", "push_probability", "batch_gradients", "fragments", "group_size")
    own = {"name": "somewhere:Own"} | dict.fromkeys(words, "a text")
    with untrusted(files=True):
        arm = only_arm(algorithm=own, **SOME_TIME)
        assert cost(arm).steps > 0
        assert not scenario(algorithm=own, **SOME_TIME).warnings

    class OwnGossip(REGISTRY["gosgd_push"]):
        peers: str = "all"

    built_in = only_arm(**SOME_TIME)
    assert (
        cost(built_in.model_copy(update={"algorithm": OwnGossip(push_probability=0.5)})).events == cost(built_in).events
    )


@pytest.mark.sample("0.5", "20.0")
@pytest.mark.parametrize("factor", [0.02, 0.5, 20.0])
def test_slow_intervals_change_the_step_count_by_their_duration(factor: float) -> None:
    """Workers are faster, or slower, for a third of the time."""
    intervals = {"name": "bursty", "mean_between_s": 2.0, "mean_length_s": 1.0, "factor": factor}
    compute = {"time_s": 0.1, "stragglers": [intervals]}
    arm = only_arm(**{**SOME_TIME, "compute": compute})
    world = world_of(arm, with_gradients=False)
    for _ in world.event_loop(10**9, 10**9):
        pass
    assert world.gradient_steps / 2 < cost(arm).steps < 2 * world.gradient_steps


def test_intervals_with_unbounded_steps_are_rejected() -> None:
    intervals = {"name": "bursty", "mean_between_s": 4.5, "mean_length_s": 0.5, "factor": 6e-9}
    with pytest.raises(InputError, match="would take about .* events"):
        require_feasible(scenario(compute={"time_s": 0.1, "stragglers": [intervals]}, until={"time_s": 40}))


def test_failures_and_slow_intervals_are_counted() -> None:
    faults = [{"name": "churn", "workers": [0, 1], "mean_up_s": 1.0, "mean_down_s": 0.5, "parameters": "kept"}]
    bursty = [{"name": "bursty", "mean_between_s": 2.0, "mean_length_s": 1.0, "factor": 2}]
    compute = {"time_s": 0.1, "stragglers": bursty}
    told = cost(only_arm(faults=faults, compute=compute, until={"time_s": 30})).events
    assert part(told, "failures") == 2 * 2 * 30 / 1.5 + 4 * 2 * 30 / 3


@pytest.mark.parametrize("name", sorted(set(TOPOLOGIES) - {"edge_list", "mixing_matrix"}))
def test_links_are_counted_without_drawing_them(name: str) -> None:
    settings = only_arm(workers=16, topology={"name": name, **TOPOLOGIES[name].example}).topology
    built = settings.build(16, seed=1)
    rounds = 200 if name in ("matchings",) else 1
    links = sum(len(built.neighbours(worker, round)) for worker in range(16) for round in range(rounds)) / rounds / 16
    assert settings.mean_degree(16) == pytest.approx(links, rel=0.25)


LARGE: dict[str, dict[str, Any]] = {
    "workers": {"workers": 10**9},
    "probe.every_s": {"probe": {"every_s": 1e-9}},
    "compute.time_s": {"compute": {"time_s": 1e-12}},
    "a law near 0": {"compute": {"time_s": {"distribution": "expon", "scale": 1e-200}}},
    "faults": {"faults": [{"name": "churn", "mean_up_s": 1e-9, "mean_down_s": 1e-9, "parameters": "kept"}]},
    "compute.stragglers": {
        "compute": {
            "time_s": 0.1,
            "stragglers": [{"name": "bursty", "mean_between_s": 1e-9, "mean_length_s": 1e-9, "factor": 2}],
        }
    },
    "repeats": {"repeats": 2**62},
    "problem.model": {"problem": {"model": {"name": "quadratic", "dim": 10**10}}},
    "hidden": {
        "problem": {"model": {"name": "mlp", "hidden": [10**9]}, "data": {"name": "digits"}, "batch_size": 1},
    },
    "problem.batch_size": {
        "problem": {"model": {"name": "mlp", "hidden": [2]}, "data": {"name": "digits"}, "batch_size": 2**62},
    },
    "topology": {"workers": 10**7, "algorithm": {"name": "dpsgd"}},
}


@pytest.mark.parametrize("key", LARGE)
def test_impossible_runs_are_rejected_within_a_second_with_the_key(key: str) -> None:
    settings = scenario(**{"until": {"time_s": 30}, "probe": {"every_s": 1.0}, **LARGE[key]})
    begun_s = time.process_time()
    with pytest.raises(InputError, match=r"--no-limits") as refused:
        gossim.run(settings)
    assert time.process_time() - begun_s < UNIT_S
    if "." in key or key in ("workers", "faults", "repeats"):
        assert key in str(refused.value)


def test_a_machine_with_less_memory_rejects_more_runs(pretend):
    settings = scenario(workers=1000)
    require_feasible(settings)
    pretend.memory(4e8)
    with pytest.raises(InputError, match=r"arm 'arm': would take about 5\d\d.\d MB of memory, .* has 400.0 MB"):
        require_feasible(settings)
    gossim.run(scenario(), gradients=False, limits=False)


@pytest.mark.system
def test_a_users_model_is_included_in_the_estimate_once_it_is_built(tmp_path, pretend):
    """How many parameters it has is not known before."""
    own = scenario(problem=PROBLEMS["conv"], workers=2)
    arm, dim = own.arms["arm"], 310  # 3 (9 + 1) of the convolution, 10 (27 + 1) of the other layer
    without, known = cost(arm).memory, cost(arm, dim=dim).memory
    assert part(known, "for parameters") > part(without, "for parameters")
    pretend.memory((sum(without.values()) + sum(known.values())) / 2)
    with pytest.raises(InputError, match="arm 'arm': would take about .* of memory"):
        gossim.run(own, out=tmp_path / "run")
    assert not (tmp_path / "run").exists()
    results = gossim.sweep(own, over={"problem.batch_size": [3]}, jobs=1)
    assert [error.partition(" about ")[0] for error in results.errors.values()] == ["arm 'arm': would take"]


def test_a_rule_counts_for_the_workers_that_it_chooses() -> None:
    """0.85 of three workers is all of them; an eighth of a worker that stays fast would end the run in seconds."""
    frozen = {"time_s": 0.1, "stragglers": [{"fraction": 0.85, "factor": 1e18}]}
    with pytest.raises(InputError, match="would take about .* of memory, .* for tables"):
        require_feasible(scenario(workers=3, compute=frozen))


def test_a_point_of_a_sweep_is_rejected_by_its_name() -> None:
    with pytest.raises(InputError, match=r"workers = 1000000000: arm 'arm': would take"):
        gossim.sweep(scenario(), over={"workers": [2, 10**9]})


def test_validate_has_the_estimate_of_a_run_and_downloads_nothing(folder, monkeypatch) -> None:
    monkeypatch.setattr("pooch.os_cache", lambda _: folder)
    monkeypatch.setattr("pooch.core.choose_downloader", lambda *_, **__: pytest.fail("downloaded"))
    assert "estimated" not in gossim_command("validate", "straggler").stderr
    assert "on one core" in gossim_command("validate", "slides_experiment").stderr


def test_probes_are_events_and_the_estimate_names_them() -> None:
    """A billion probes a second for 2 s, each of them an event at which every worker is measured."""
    often = {"until": {"time_s": 2.0}, "probe": {"every_s": 1e-9}}
    require_feasible(scenario(workers=1, **often), stored=True)
    with pytest.raises(InputError, match=r"8e\+09 measurements of a worker \(.*\), 2e\+09 probes \(.* in arm 'arm'"):
        require_feasible(scenario(workers=4, **often), stored=True)


@pytest.mark.usefixtures("short_previews")
def test_shipped_scenarios_can_be_run_on_24_gib() -> None:
    for file in (ROOT / "scenarios").glob("*.yaml"):
        if file.stem == "lora_finetuning":  # its data need transformers
            continue
        data = read_yaml(file.read_text("utf-8"))
        described = gossim.Scenario.parse({key: value for key, value in data.items() if key != "sweep"})
        for arm in described.arms.values():
            assert sum(cost(arm, described.repeats).memory.values()) < 24 * 2**30, file


def test_the_machine_has_memory() -> None:
    assert 1e8 < machine_bytes() < 1e15


TEXT = {"name": "python_source", "context": 32}

MEASURED = """
import re, sys
import gossim
scenario = gossim.load(sys.argv[1]).override({"workers": int(sys.argv[2])})
gossim.run(scenario, gradients=sys.argv[3] == "learning")
print(int(re.search(r"VmHWM:\\s*(\\d+)", open("/proc/self/status").read())[1]) * 1024)
"""


@pytest.mark.skipif(not Path("/proc/self/status").exists(), reason="the peak of memory is read as Linux tells it")
@pytest.mark.slow
@pytest.mark.parametrize("kind", ["learning", "clock"])
def test_memory_is_estimated_within_a_factor_of_three(kind: str, tmp_path: Path) -> None:
    settings = scenario(
        problem={"model": {"name": "quadratic", "dim": 100}}, until={"time_s": 1.0}, probe={"every_s": 0.5}
    )
    file = tmp_path / "s.yaml"
    file.write_text(settings.to_yaml(), encoding="utf-8")
    taken = {}
    for workers in (2, 4_000):
        command = [sys.executable, "-c", MEASURED, str(file), str(workers), kind]
        taken[workers] = int(ran(command).stdout.split()[-1])
    told = {
        n: sum(cost(settings.override({"workers": n}).arms["arm"], 1, kind == "learning").memory.values())
        for n in taken
    }
    assert told[2] / 3 < taken[2] < 3 * told[2]
    assert (told[4_000] - told[2]) / 3 < taken[4_000] - taken[2] < 3 * (told[4_000] - told[2])


def test_tensors_are_compared_with_the_memory_of_the_gpu(pretend, monkeypatch):
    """Eight workers with AdamW have 32 rows of 0.4 GB."""
    problem = {"model": {"name": "gpt", "layers": 8, "width": 1024}, "data": TEXT, "batch_size": 2}
    adamw = {"name": "adamw", "learning_rate": 0.001}
    network = {"latency_s": 0.01, "bandwidth_bytes_per_s": None}
    described = scenario(problem=problem, optimizer=adamw, workers=8, network=network, dtype="float32", device="cuda")
    pretend.memory(2e9)
    monkeypatch.setattr("gossim.scenario.estimates.limits.gpu_bytes", lambda: 24e9)
    require_feasible(described)
    monkeypatch.setattr("gossim.scenario.estimates.limits.gpu_bytes", lambda: 12e9)
    with pytest.raises(InputError, match="of memory, but the GPU has 12.0 GB: .* for parameters"):
        require_feasible(described)


@pytest.mark.parametrize(
    ("model", "data"),
    [
        ({"name": "gpt", "layers": 4}, {"name": "python_source", "context": 128}),
        ({"name": "resnet", "depth": 14}, {"name": "digits"}),
    ],
)
def test_activations_are_estimated_closely(model, data):
    """The estimate includes temporary tensors of the backward pass, so it is the larger one."""
    arm = only_arm(problem={"model": model, "data": data, "batch_size": 1}, dtype="float32")
    problem = gradients_of(arm)
    estimate = 4 * arm.problem.model.activations(problem.samples.shape, problem.samples.classes)
    assert problem.activation_bytes <= estimate <= 1.5 * problem.activation_bytes


def test_minibatch_memory_matches_the_estimate() -> None:
    settings = {"model": {"name": "logistic"}, "data": {"name": "digits"}, "batch_size": 50}
    arm = only_arm(problem=settings, workers=100)
    problem: Any = gradients_of(arm, workers=100, dtype="float32")
    drawn = problem.minibatches._drawn.nbytes
    assert drawn <= part(cost(arm).memory, "for data") < 3 * drawn + 5e6


def test_no_more_jobs_than_there_is_memory_for(pretend):
    arms = {
        **{name: {"algorithm": {"name": name}} for name in ("allreduce", "dpsgd")},
        "large": {"algorithm": {"name": "dpsgd"}, "workers": 200_000},
    }
    described = scenario(arms=arms, repeats=2, topology="ring")
    small, large = (sum(cost(described.arms[name], stored=True).memory.values()) for name in ("dpsgd", "large"))
    for has, jobs in ((2 * large + 4 * small + 1, 6), (2 * large + small + 1, 3), (1.5 * large, 1), (1, 1)):
        pretend.memory(has)
        assert limits.affordable_jobs(described, True, 6) == jobs


def test_no_more_jobs_than_the_gpu_has_memory_for(pretend):
    problem = {"model": {"name": "quadratic", "dim": 10**6}}
    described = scenario(problem=problem, repeats=6, device="cuda")
    task_bytes = sum(gpu_memory(described.arms["arm"], None, 2**40).values())
    pretend.gpu(total_bytes=2**40)
    assert limits.affordable_jobs(described, True, 6) == 6
    pretend.gpu(total_bytes=int(2.5 * task_bytes))
    assert limits.affordable_jobs(described, True, 6) in (2, 3)  # the rows are now counted


@pytest.mark.parametrize("collective", [{"name": "ring_events"}, {"name": "direct", "events": True}])
def test_the_messages_of_a_collective_count_as_events(collective):
    algorithm = {"name": "allreduce", "collective": collective}
    large = scenario(algorithm=algorithm, workers=2000, until={"gradient_steps": 2000 * 15_000})
    with pytest.raises(InputError, match="transfers in all-reduces"):
        require_feasible(large, False, True)
