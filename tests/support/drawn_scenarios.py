"""Random scenarios that are often valid, with any algorithm, parameters, topology, network, faults, data and optimizer.

They are drawn from gossim's tables, and so include new members of these tables.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, Literal, get_args, get_origin

import numpy as np

LONGEST_S = 30.0
"""The longest simulated time. Otherwise, a run with slow links would have thousands of probes before its last step."""


def pick(random: np.random.Generator, choices: Any) -> Any:
    choices = list(choices)
    return choices[int(random.integers(len(choices)))]


def drawn(random: np.random.Generator) -> dict[str, Any]:
    """Return a random scenario with one arm."""
    from support.algorithms import ALGORITHMS, reliable_enough

    name = pick(random, ALGORITHMS)
    workers = int(random.integers(1, 9))
    fails = random.random() < 0.5
    cluster: dict[str, Any] = {
        "workers": workers,
        "until": pick(
            random,
            (
                {"gradient_steps": int(random.integers(1, 80)), "time_s": LONGEST_S},
                {"time_s": float(random.uniform(0, 2))},
            ),
        ),
        "compute": {"time_s": _time(random), "stragglers": list(_stragglers(random, workers))},
        "network": _network(random, workers, fails),
        "faults": list(_faults(random, workers)) if fails else [],
        "probe": {
            "every_s": pick(random, (0.07, 0.1, 0.4, 1000.0)),
            "gradient_gap": bool(random.random() < 0.2),
            "layers": bool(random.random() < 0.2),
        },
        "topology": _topology(random, name, workers),
    }
    return {
        **reliable_enough(name, cluster),
        "title": "fuzz",
        "unused": "warn",  # settings may name a server that an algorithm does not have
        "seed": int(random.integers(2**31)),
        "optimizer": _optimizer(random, workers),
        "problem": _problem(random, workers),
        "dtype": "float64",
        "device": "cpu",
        "arms": {"arm": {"algorithm": _algorithm(random, name, workers, fails)}},
    }


def drawn_with_accounts(random: np.random.Generator) -> dict[str, Any]:
    """Return a random scenario that may also have prices, restarts, places, validation data or faulty workers."""
    data, (priced, restarts, placed, judged) = drawn(random), random.random(4) < (0.3, 0.3, 0.15, 0.4)
    if priced:
        data |= {"prices": {"worker_per_hour": 3600, "sent_per_gb": 1e5}, "watts": 300}
        data["until"] = data["until"] | pick(random, ({}, {"cost": 3.0}))
    if restarts and data["faults"]:
        data["restart"] = {
            "checkpoint_every_s": 0.3,
            "load_s": pick(random, (0, 0.1)),
            "save_s": pick(random, (0, 0.05)),
        }
        data["faults"] = [{"name": "failures", "mean_time_to_failure_s": 2.0, "repair_s": 0.1}]
    if placed and data["workers"] > 1:
        data["network"] = {"places": {"us": data["workers"] - 1, "asia": 1}, "message_bytes": 10**6}
    if judged and "data" in data["problem"]:
        data["problem"]["data"] = data["problem"]["data"] | {"validation": 0.1}
        data["probe"] |= {"own_models": True, "every_s": max(0.4, data["probe"]["every_s"])}
        data["compute"]["time_s"] = {"fixed_s": 0.05, "per_sample_s": 0.01}
    return _with_detector(_with_disagreement(random, data))


def _with_detector(data: dict[str, Any]) -> dict[str, Any]:
    """Sometimes add a failure detector, which may replace the algorithm's timeout."""
    random = np.random.default_rng(data["seed"])
    has_outages = data.get("faults") or data["network"].get("partitions")
    if has_outages and "restart" not in data and random.random() < 0.5:
        data["heartbeat_timeout_s"] = pick(random, (0.01, 0.2, 1.0))
        if random.random() < 0.5:
            data["arms"]["arm"]["algorithm"].pop("timeout_s", None)
    return data


VARIED: dict[str, list[Any]] = {
    "workers": [8, 9],
    "dtype": ["float32", "float64"],
    "until.time_s": [1.5, 3.0],
    "probe.every_s": [0.3, 0.7],
    "optimizer.learning_rate": [0.02, 0.1],
    "network.message_bytes": [50, 500],
    "target.hold_probes": [1, 3],
    "target.train_loss": [1e3, 2.0],
}
"""Two values of some keys. Tasks that differ in them may share a buffer, a clock, or neither."""


def drawn_experiment(random: np.random.Generator) -> tuple[dict[str, Any], str, list[Any]]:
    """Return a random scenario with a target and further optional features, and a key with two values to try."""
    data = drawn_with_accounts(random)
    stops, repeats, averages, pairwise, shares_progress = (random.random(5) < (0.6, 0.3, 0.3, 0.2, 0.3)).tolist()
    data["until"] |= {"time_s": 3.0, "target": stops}
    data["repeats"] = 2 if repeats else 1
    data["target"] = {"train_loss": pick(random, (0.5, 2.2))} if data["optimizer"] else {"mean_error": 0.1}
    data["probe"] |= {"every_s": max(0.25, data["probe"]["every_s"]), "pairwise": pairwise, "values": False}
    if averages and data["optimizer"]:
        data["probe"]["running_average"] = {"half_life_s": 0.5}
    if shares_progress and data["optimizer"]:
        data["optimizer"] |= {"progress": "run", "schedule": {"name": "warmup", "over_steps": 5}}
    key = "target.train_loss" if stops and random.random() < 0.3 else pick(random, VARIED)
    return data, key, VARIED[key]


def _with_disagreement(random: np.random.Generator, data: dict[str, Any]) -> dict[str, Any]:
    """Sometimes add a faulty worker, or different starts, or replace the problem by plain averaging."""
    faulty, apart, plain = random.random(3) < (0.2, 0.15, 0.3)
    if faulty and data["workers"] > 1:
        rules = ("stuck", {}), ("stuck", {"value": 0.5}), ("noisy", {"scale": 0.1}), ("scaled", {"factor": -0.5})
        name, parameters = pick(random, rules)
        data["byzantine"] = {"name": name, "workers": [int(random.integers(data["workers"]))], **parameters}
    points = pick(random, ({"linspace": [-1, 2]}, {"distribution": "norm"}))
    if apart and plain:
        data |= {"problem": {"model": {"name": "average", "values": points, "dim": 5}}, "optimizer": None}
        data["probe"] = {"every_s": data["probe"]["every_s"]}
    elif apart:
        data["problem"]["start"] = "independent" if "data" in data["problem"] else points
    return data


# Algorithms.

OF_MESSAGES: tuple[Any, ...] = (
    "ring_events",
    {"name": "ring", "events": True, "barrier": False},
    {"name": "tree", "events": True},
    {"name": "rabenseifner", "events": True},
    {"name": "recursive_doubling", "events": True, "barrier": False},
    {"name": "hierarchical", "group_size": 2, "events": True},
    {"name": "parameter_server", "events": True, "barrier": False},
)
"""Collectives whose messages may be lost."""

COLLECTIVES: tuple[Any, ...] = (
    "ring",
    "tree",
    "rabenseifner",
    "parameter_server",
    "gloo",
    {"name": "nccl", "workers_per_node": 2},
    *OF_MESSAGES,
)

COMPRESSIONS: tuple[Any, ...] = (
    "none",
    "sign",
    {"name": "top_k", "fraction": 0.3},
    {"name": "random_k", "fraction": 0.07},
    {"name": "quantize", "bits": 4, "chunk": 64},
)

Draw = Callable[[np.random.Generator, int], Any]


def _among(*choices: Any) -> Draw:
    return lambda random, workers: pick(random, choices)


def _up_to(most: int) -> Draw:
    return lambda random, workers: int(random.integers(1, most + 1))


def _share(random: np.random.Generator, workers: int) -> float:
    return float(random.random())


def _of_the_workers(random: np.random.Generator, workers: int) -> int:
    return int(random.integers(1, workers + 1))


PARAMETERS: dict[str, Draw] = {
    **dict.fromkeys(("push_probability", "pull_probability", "backward_share", "mix", "mixing_rate"), _share),
    **dict.fromkeys(("outer_momentum", "server_momentum", "slow_momentum", "beta"), _among(0.0, 0.5, 0.9)),
    **dict.fromkeys(("outer_rate", "server_rate", "slow_rate", "consensus_rate", "gradient_scale"), _among(0.3, 0.7)),
    **dict.fromkeys(("group_size", "quorum", "peers"), _of_the_workers),
    **dict.fromkeys(("period", "local_steps", "gap", "delay", "buffer", "delay_bound", "batch_gradients"), _up_to(5)),
    "a": _among(0.0, 0.5, 2.0),
    "aggregate": _among("mean", "mean", "median", "trimmed_mean", {"name": "clipping", "radius": 0.5}),
    "b": _among(0, 1, 4),
    "stop": lambda random, _: bool(random.integers(2)),
    "backup": lambda random, workers: int(random.integers(workers)),
    "buckets": _among(None, 1, 2, 3, 100.0),
    "chunk": _among(1, 4, 64),
    "clients_per_round": lambda random, workers: pick(random, (None, _of_the_workers(random, workers))),
    "collective": _among(*COLLECTIVES),
    "compression": _among(*COMPRESSIONS),
    "consensus_step": _among(0.1, 0.4),
    "degree": _among(1, 2, 4),
    "error_feedback": _among(0.0, 0.5, 1.0),
    "eta": _among(None, 0.0, 0.3),
    "exchanges_per_gradient": _among(0.3, 1.0, 2.0),
    "extra_first_steps": _among(0, 1, 2),
    "fraction": _among(0.01, 0.4, 1.0),
    "fragments": _among(1, 2, 3),
    "gossip_rounds": _up_to(3),
    "grace_s": _among(0.0, 0.05, 0.3),
    "lead": _among(None, 1, 2),
    "moving_rate": _among(0.0, 0.1, 0.3),
    "outer": _among({"learning_rate": 1.0}, {"learning_rate": 0.7, "momentum": 0.9, "nesterov": True}),
    "overlap": _among(1, 2, 3),
    "overlap_steps": _among(0, 1, 2),
    "period_s": _among(0.05, 0.3, 1.0),
    "proximal_mu": _among(0.0, 0.1),
    "reduction_s_per_byte": _among(0.0, 1e-5),
    "send_probability": _share,
    "sit_out_probability": _among(0.0, 0.3, 1.0),
    "spread": _among(0.0, 0.1),
    "staleness": _among(0, 1, 4),
    "threshold": _among(0.0, 0.013, 0.37),
    "threshold_decay": _among(0.0, 0.5),
    "timeout_s": _among(None, 0.05, 0.3, 2.0),
    "top_k": _among(1, 2, 32),
    "virtual_nodes": _up_to(3),
}
"""A value for each parameter that an algorithm may have, unless it is a truth value or one of some words."""


def drawn_parameter(random: np.random.Generator, field: str, annotation: Any, workers: int) -> Any:
    """A value for a parameter of an algorithm, as its annotation or else PARAMETERS says."""
    if annotation is bool:
        return bool(random.random() < 0.5)
    if get_origin(annotation) is Literal:
        return pick(random, get_args(annotation))
    return PARAMETERS[field](random, workers)


def _algorithm(random: np.random.Generator, name: str, workers: int, fails: bool) -> dict[str, Any]:
    """Return the parameters of an algorithm from the common table, with some of them drawn at random."""
    from gossim.algorithms import ALGORITHMS as REGISTRY
    from support.algorithms import ALGORITHMS, UNRELIABLE

    algorithm = dict((UNRELIABLE if fails else ALGORITHMS)[name])
    if fails and "collective" in algorithm:
        algorithm["collective"] = pick(random, OF_MESSAGES)
    kept = {"name", "timeout_s", "collective"} if fails else {"name"}
    often = pick(random, (0.0, 0.2, 0.5))
    for key, field in REGISTRY[name].model_fields.items():
        if key not in kept and random.random() < often:
            algorithm[key] = drawn_parameter(random, key, field.annotation, workers)
    if "send_probability" in algorithm:
        del algorithm["threshold"]
    _compress_if_possible(algorithm, fails)
    fragments = algorithm.get("fragments", 1)
    if fragments > 1:
        algorithm["period"] = fragments * algorithm["period"]
        algorithm["overlap_steps"] = min(algorithm.get("overlap_steps", 0), algorithm["period"] // fragments - 1)
    return {key: value for key, value in algorithm.items() if key in REGISTRY[name].model_fields}


def _compress_if_possible(algorithm: dict[str, Any], fails: bool) -> None:
    """Change a compression that the algorithm would reject."""
    from gossim.algorithms import ALGORITHMS as REGISTRY

    name = algorithm["name"]
    if name == "demo":
        algorithm |= {"compression": "none", "collective": {"name": "ring", "events": fails}}
    if fails and name in ("diloco", "local_sgd", "dynamic_averaging"):
        algorithm.pop("compression", None)
    if algorithm.get("compression", "none") == "none" or name == "decoupled_diloco":
        algorithm.pop("error_feedback", None)
        return
    if getattr(REGISTRY[name], "sends_parameters", False):
        algorithm["compression"] = COMPRESSIONS[-1]
    if "collective" in algorithm and name != "hierarchical":
        algorithm["collective"] = {"name": "ring", "events": fails}


# The cluster.


def _time(random: np.random.Generator) -> Any:
    laws = (
        {"distribution": "expon", "scale": 0.1},
        {"distribution": "lognorm", "s": 1.0, "scale": 0.1},
        {"distribution": "uniform", "loc": 0.05, "scale": 0.1},
        {"distribution": "pareto", "b": 1.5, "scale": 0.05},
        {"distribution": "gamma", "a": 2.0, "scale": 0.05},
    )
    return pick(random, (0.1, 0.1, float(random.uniform(0.01, 0.3)), *laws))


def _stragglers(random: np.random.Generator, workers: int) -> Iterator[dict[str, Any]]:
    for _ in range(int(random.integers(0, 3))):
        whom = pick(random, ({"workers": [int(random.integers(workers))]}, {"fraction": float(random.uniform(0.5, 1))}))
        yield pick(
            random,
            (
                {"factor": pick(random, (1, 2.5, 10)), **whom},
                {"name": "random_slowdown", "probability": float(random.random()), "factor": 5},
                {"name": "bursty", "mean_between_s": 0.5, "mean_length_s": 0.3, "factor": 4, **whom},
                {"name": "heterogeneous", "factor": {"distribution": "lognorm", "s": 0.5, "scale": 1.0}},
            ),
        )


def _network(random: np.random.Generator, workers: int, fails: bool) -> dict[str, Any]:
    rates = [pick(random, (1e3, 1e4, 1e5)) for _ in range(workers + 1)]  # a server may need the last
    rate = pick(random, (None, 1e3, 1e4, 1e5, {"up": 1e4, "down": 2e4}, {"up": rates, "down": None}))
    latency = pick(random, (0.0, 0.02, 0.1, 0.5, {"distribution": "gamma", "a": 2.0, "scale": 0.02}))
    if workers > 2 and random.random() < 0.3:
        half = workers // 2
        regions = [list(range(half)), list(range(half, workers + 1))]
        latency = {"regions": regions, "within_s": 0.001, "between_s": 0.1}
        if random.random() < 0.5:
            rate = {"regions": regions, "within": 1e4, "between": 2e3, "uplink": pick(random, (None, 3e3))}
    network: dict[str, Any] = {
        "latency_s": latency,
        "bandwidth_bytes_per_s": rate,
        "sharing": pick(random, ("none", "fifo", "fair")),
        "efficiency": pick(random, (1.0, 1.0, 0.7)),
        "message_overhead_s": pick(random, (0.0, 0.0, 0.01)),
        "after_idle_s": pick(random, (0.0, 0.0, 0.03)),
        "message_bytes": pick(random, (None, None, 100, 1000)),
    }
    if fails:
        burst = {"name": "gilbert_elliott", "good_to_bad": 0.2, "bad_to_good": 0.3}
        network |= {
            "loss": pick(random, (None, 0.0, 0.3, burst)),
            "resend": bool(random.random() < 0.5),
            "resend_timeout_s": 0.05,
            "jitter_s": pick(random, (None, {"distribution": "expon", "scale": 0.02})),
        }
        if workers > 1 and random.random() < 0.3:
            cut = int(random.integers(1, workers))
            groups = [list(range(cut)), list(range(cut, workers))]
            network["partitions"] = [{"from_s": 0.3, "until_s": 0.9, "groups": groups}]
    return network


def _faults(random: np.random.Generator, workers: int) -> Iterator[dict[str, Any]]:
    for _ in range(int(random.integers(0, 3))):
        returns = pick(random, ("kept", "reset", "fetched"))
        at_s = pick(random, (0.0, 0.1, float(random.uniform(0, 2))))
        crash = {"name": "crash", "workers": [int(random.integers(workers))], "at_s": at_s}
        yield pick(
            random,
            (
                {**crash, "back_after_s": pick(random, (1e-9, 0.05, 0.1, 0.5)), "parameters": returns},
                {"name": "churn", "mean_up_s": 0.4, "mean_down_s": 0.2, "parameters": returns},
                crash,
            ),
        )


def _topology(random: np.random.Generator, algorithm: str, workers: int) -> dict[str, Any]:
    """Return a random topology on which the algorithm runs, if there is one among the first few."""
    from gossim.algorithms import ALGORITHMS as REGISTRY
    from gossim.cluster.topology import TOPOLOGIES

    found: dict[str, Any] = {"name": "complete"}
    for _ in range(5):
        name = pick(random, [name for name, cls in TOPOLOGIES.items() if "file" not in cls.model_fields])
        cls = TOPOLOGIES[name]
        settings = cls.model_validate({"name": name, **cls.example})
        fits = settings.unfit(workers) is None and not (REGISTRY[algorithm].static and not settings.is_static)
        if fits and not (REGISTRY[algorithm].undirected and settings.is_directed):
            found = {"name": name, **cls.example}
            break
    if algorithm == "d2" and "mixing" in TOPOLOGIES[found["name"]].model_fields:
        found["mixing"] = "lazy"
    return found


# What is learned.


def _optimizer(random: np.random.Generator, workers: int) -> dict[str, Any]:
    from support.optimizers import OPTIMIZERS

    optimizer = pick(random, OPTIMIZERS.values())
    if random.random() < 0.15:
        return {**optimizer, "learning_rate": [pick(random, (0.02, 0.1)) for _ in range(workers)]}
    return dict(optimizer)


def _problem(random: np.random.Generator, workers: int) -> dict[str, Any]:
    from support.problems import PROBLEMS

    problem = dict(PROBLEMS[pick(random, ("quadratic", "quadratic", "noise", "logistic", "mlp", "conv"))])
    if "data" not in problem:
        return problem
    if random.random() < 0.3:
        partition = pick(random, ({"name": "dirichlet", "alpha": 1.0}, {"name": "shards", "per_worker": 2}))
        problem |= {
            "data": {**problem["data"], "partition": partition},
            "weighting": pick(random, ("equal", "samples")),
        }
    if random.random() < 0.2:
        problem["sampling"] = "shuffled"
    if random.random() < 0.2:
        problem["batch_size"] = [int(random.integers(1, 6)) for _ in range(workers)]
    return problem
