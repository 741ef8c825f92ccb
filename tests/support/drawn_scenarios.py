"""Random valid scenarios, with any algorithm, parameters, topology, network, faults, data, optimizer and limit.

A scenario begins plain. Each feature is then added with some probability, and stays if gossim accepts the result.
Algorithms, their parameters and topologies come from gossim's tables, and so include new members of these tables.
"""

from __future__ import annotations

import copy
from collections.abc import Callable
from typing import Any, Literal, get_args, get_origin

import numpy as np

import gossim
from gossim.algorithms import ALGORITHMS as REGISTRY
from gossim.cluster.topology import TOPOLOGIES
from support.algorithms import ALGORITHMS
from support.drawn_parts import CUSTOM, POINTS, runnable
from support.optimizers import OPTIMIZERS
from support.problems import PROBLEMS

CLASSES = dict(REGISTRY) | CUSTOM
ALGORITHM = "arms.arm.algorithm"
STEP_S = 0.125
QUADRATIC = {"model": {"name": "quadratic", "dim": 4, "optimum": {"distribution": "norm"}, "gradient_noise": 0.2}}

FREQUENT = ("allreduce", "local_sgd", "dpsgd", "diloco", "hop", "sgp", "osgp", *CUSTOM)
"""The algorithms that are drawn more often, because most of the engine serves them."""


def pick(random: np.random.Generator, choices: Any) -> Any:
    choices = list(choices)
    return choices[int(random.integers(len(choices)))]


def changed(data: dict[str, Any], changes: dict[str, Any]) -> dict[str, Any]:
    """Return a scenario with changes of its dotted keys. A list extends the present one, and None deletes a key."""
    data = copy.deepcopy(data)
    for path, value in copy.deepcopy(changes).items():
        *above, last = path.split(".")
        section = data
        for key in above:
            section = section.setdefault(key, {})

        if value is None:
            section.pop(last, None)
        elif isinstance(value, list) and isinstance(section.get(last), list):
            section[last] += value
        else:
            section[last] = value
    return data


def is_valid(data: dict[str, Any]) -> bool:
    try:
        gossim.load(runnable(data))
    except gossim.InputError:
        return False
    return "epochs" not in str(data) or "data" in data["problem"]  # only a run refuses epochs without data


class _Draft:
    """A valid scenario to which features are being added."""

    def __init__(self, random: np.random.Generator, data: dict[str, Any]):
        self.random = random
        self.data = data
        self.workers = data["workers"]
        self.name = data["arms"]["arm"]["algorithm"]["name"]

    def maybe(self, probability: float, *alternatives: dict[str, Any]) -> None:
        """With this probability, make one of these changes, unless gossim refuses it."""
        if self.random.random() < probability:
            data = changed(self.data, self.pick(*alternatives))
            if is_valid(data):
                self.data = data

    def maybe_set(self, probability: float, key: str, *values: Any) -> None:
        self.maybe(probability, *({key: value} for value in values))

    def pick(self, *choices: Any) -> Any:
        return pick(self.random, choices)

    def someone(self) -> list[int]:
        return [int(self.random.integers(self.workers))]

    def moment_s(self) -> float:
        """Return a time that is on or between the probes and the ends of steps."""
        return self.pick(0.0, 0.5, 1.0, round(float(self.random.uniform(0, 2)), 3))

    def halves(self) -> list[list[int]]:
        half = self.workers // 2
        return [list(range(half)), list(range(half, self.workers))]

    def timeout(self) -> dict[str, Any]:
        if self.name == "phases" or "timeout_s" not in CLASSES[self.name].model_fields:
            return {}
        return {f"{ALGORITHM}.timeout_s": PARAMETERS["timeout_s"](self.random, self.workers)}

    def guard(self) -> dict[str, Any]:
        """Return the changes with which most algorithms survive outages."""
        detector = {"heartbeat_timeout_s": self.pick(0.01, 0.3, 0.3, 1.0)}
        return self.pick(self.timeout(), detector, self.timeout() | detector)

    def log(self, column: str, *values: float) -> dict[str, Any]:
        """Return a section that replays a log with four rows for each worker."""
        rows = [
            {"rank": worker, "time_s": time_s, column: self.pick(*values)}
            for worker in range(self.workers)
            for time_s in (0, 0.4, 0.9, 1.7)
        ]
        repetition = {"repeat_every_s": 2.0}
        if column == "step_s":
            rows = [{"rank": row["rank"], column: row[column]} for row in rows]
            repetition = {"at_end": "wrap"}
        return {"replay": rows, "worker": "rank", "column": column} | self.pick({}, repetition)


def drawn(random: np.random.Generator, name: str | None = None) -> dict[str, Any]:
    """Return a random scenario with one arm, which has the algorithm `name` if that is given. See `runnable`."""
    data = _plain(random, name)
    while not is_valid(data):
        data = _plain(random, name)

    draft = _Draft(random, data)
    for add in (_add_problem, _add_compute, _add_network, _add_parameters, _add_faults, _add_optimizer, _add_limits):
        add(draft)
    _add_disagreement(draft)
    return draft.data


def _plain(random: np.random.Generator, name: str | None) -> dict[str, Any]:
    algorithm = drawn_algorithm(random, name)
    compute: dict[str, Any] = {"time_s": STEP_S}
    if name is None and random.random() < 0.2:
        unit, ends = pick(random, (("steps", (4, 9)), ("steps", (6, 12)), ("time_s", (0.7, 1.5))))
        ends = ends[: pick(random, (1, 2, 2))]
        early = [{"algorithm": drawn_algorithm(random), "until": {unit: end}} for end in ends]
        algorithm = {"name": "phases", "phases": [*early, {"algorithm": algorithm}]}
        if random.random() < 0.5:  # the workers then reach a switch with unequal steps
            compute["stragglers"] = [{"workers": [0], "factor": 3}]

    return {
        "seed": int(random.integers(10**6)),
        "workers": pick(random, (1, 2, 2, 3, 3, 4, 4, 4, 4, 5, 6, 6, 8)),
        "until": {"time_s": pick(random, (2.0, 2.3, 2.5))},
        "problem": QUADRATIC,
        "optimizer": {"learning_rate": 0.05},
        "compute": compute,
        "network": {"latency_s": 0},
        # A slow run would otherwise have thousands of probes, and a calm twin doubles the work.
        "probe": {"every_s": pick(random, (0.25, 0.25, 0.25, 0.4)), "thin_after": 20, "recovery": False},
        "dtype": "float64",
        "arms": {"arm": {"algorithm": algorithm}},
    }


def drawn_algorithm(random: np.random.Generator, name: str | None = None) -> dict[str, Any]:
    """Return an algorithm with parameters under which it communicates."""
    name = name or pick(random, (*sorted(ALGORITHMS), *FREQUENT, *FREQUENT))
    return copy.deepcopy(ALGORITHMS.get(name, {"name": name}))


def _add_parameters(draft: _Draft) -> None:
    if draft.name == "phases":
        return
    probability = draft.pick(0.1, 0.2, 0.4)
    for key, field in CLASSES[draft.name].model_fields.items():
        if key != "name":
            value = drawn_parameter(draft.random, key, field.annotation, draft.workers)
            draft.maybe_set(probability, f"{ALGORITHM}.{key}", value)
    draft.maybe(0.25, draft.timeout())


def _add_problem(draft: _Draft) -> None:
    batch_size = draft.pick(4, 4, [2, 4, 6, 3, 5, 4, 1, 4][: draft.workers])
    draft.maybe_set(0.35, "problem", {"model": "logistic", "data": {"name": POINTS}, "batch_size": batch_size})
    draft.maybe_set(0.03, "problem", PROBLEMS["noise"])

    # Few bytes and large batches keep the runs on digits as short as the others.
    digits = draft.pick(*(PROBLEMS[name] for name in ("logistic", "logistic", "logistic", "mlp", "conv")))
    draft.maybe(0.08, {"problem": digits | {"batch_size": 64}, "network.message_bytes": 64})

    if "data" in draft.data["problem"]:
        partitions = {"name": "dirichlet", "alpha": 1.0}, {"name": "shards", "per_worker": 2}
        draft.maybe_set(0.3, "problem.data.partition", *partitions, {"name": "classes", "per_worker": 2})
        draft.maybe_set(0.2, "problem.weighting", "equal", "samples")
        draft.maybe_set(0.2, "problem.sampling", "shuffled")
        draft.maybe(0.1, {"problem.data.validation": 0.1, "probe.own_models": True})
    draft.maybe_set(0.2, "probe.recovery", None)
    draft.maybe_set(0.05, "probe.gradient_gap", True)
    draft.maybe_set(0.05, "probe.layers", True)


def _add_compute(draft: _Draft) -> None:
    distributions = (
        {"distribution": "expon", "scale": STEP_S},
        {"distribution": "lognorm", "s": 0.5, "scale": 0.1},
        {"distribution": "uniform", "loc": 0.05, "scale": 0.1},
        {"distribution": "pareto", "b": 1.5, "scale": 0.05},
    )
    draft.maybe_set(0.35, "compute.time_s", *distributions)
    draft.maybe_set(0.15, "compute.time_s", draft.log("step_s", 0.07, STEP_S, 0.3))
    draft.maybe_set(0.1, "compute.time_s", {"fixed_s": 0.1, "per_sample_s": 0.002})

    from_s = draft.moment_s()
    temporary = {"name": "temporary", "workers": draft.someone(), "factor": 4, "from_s": from_s}
    draft.maybe_set(0.35, "compute.stragglers", [{"workers": draft.someone(), "factor": draft.pick(2, 3.7)}])
    draft.maybe_set(0.15, "compute.stragglers", [temporary | {"until_s": from_s + 0.8}])
    draft.maybe_set(
        0.2,
        "compute.stragglers",
        [{"name": "bursty", "mean_between_s": 0.5, "mean_length_s": 0.3, "factor": 3}],
        [{"name": "random_slowdown", "probability": 0.2, "factor": 3}],
        [{"name": "heterogeneous", "factor": {"distribution": "lognorm", "s": 0.5, "scale": 1.0}}],
        [{"fraction": 0.5, "factor": 2.5}],
    )


def _add_network(draft: _Draft) -> None:
    graphs = [{"name": name, **kind.example} for name, kind in TOPOLOGIES.items() if "file" not in kind.model_fields]
    draft.maybe_set(0.2, "topology", *graphs)
    draft.maybe_set(0.3, "topology", "ring", "star", "chain", "one_peer_exponential", "static_exponential", "equi_dyn")

    first, second = draft.halves()
    regions = {"regions": [first, second + draft.pick([], [draft.workers])]}  # the last node may be a server
    workers = range(draft.workers)
    matrix = [[0 if i == j else draft.pick(0.01, 0.01, 0.03, 0.45) for j in workers] for i in workers]
    draft.maybe_set(0.7, "network.latency_s", 0.01, 0.0625, 0.2, regions | {"within_s": 0.001, "between_s": 0.1})
    draft.maybe_set(
        0.35,
        "network.latency_s",
        {"unit": "s", "matrix": matrix},
        draft.log("latency_s", 0.01, 0.05, 0.4),
        {"distribution": "gamma", "a": 2.0, "scale": 0.02},
    )
    draft.maybe_set(0.1, "network.jitter_s", {"distribution": "expon", "scale": 0.02})

    rates = 500, 4000, {"up": 1000, "down": 2000}, regions | {"within": 4000, "between": 1000, "uplink": 1000}
    draft.maybe_set(0.5, "network.bandwidth_bytes_per_s", *rates)
    draft.maybe_set(0.15, "network.bandwidth_bytes_per_s", draft.log("bytes_per_s", 50, 1000, 4000))
    if "bandwidth_bytes_per_s" in draft.data["network"]:
        draft.maybe_set(0.8, "network.sharing", "fair", "fifo", "none")
        draft.maybe_set(0.1, "network.efficiency", 0.7)
        draft.maybe_set(0.1, "network.after_idle_s", 0.03)
        draft.maybe_set(0.1, "network.message_bytes", 100)
    draft.maybe_set(0.1, "network.message_overhead_s", 0.01)
    draft.maybe_set(0.03, "network", {"places": {"us": draft.workers - 1, "asia": 1}, "message_bytes": 10**6})


def _add_faults(draft: _Draft) -> None:
    resending = {"network.resend": draft.pick(True, False), "network.resend_timeout_s": 0.1}
    loss = draft.pick(0.2, 0.2, {"name": "gilbert_elliott", "good_to_bad": 0.2, "bad_to_good": 0.3})
    draft.maybe(0.15, {"network.loss": loss} | resending | draft.timeout())

    from_s = draft.moment_s()
    partition = {"from_s": from_s, "until_s": from_s + 0.7, "groups": draft.halves()}
    draft.maybe(0.15, {"network.partitions": [partition]} | resending | draft.guard())

    failures = {"name": "failures", "mean_time_to_failure_s": 4.0, "repair_s": 0.25}
    restart = {"checkpoint_every_s": 0.5, "load_s": draft.pick(0, 0.1), "save_s": draft.pick(0, 0.05)}
    draft.maybe(0.12, {"faults": [failures], "restart": restart})

    def crash() -> dict[str, Any]:
        return {"name": "crash", "workers": draft.someone(), "at_s": draft.moment_s()}

    def returning() -> dict[str, Any]:
        return {"parameters": draft.pick("kept", "reset", "fetched")}

    outages = [{"worker": 0, "down_s": from_s, "up_s": from_s + 0.4}, {"worker": 1, "down_s": 0.6, "up_s": 1.5}]
    faults = (
        (0.25, crash() | {"back_after_s": draft.pick(1e-9, 0.1, 0.5, 1.1)} | returning()),
        (0.15, crash()),
        (0.06, failures),
        (0.08, {"name": "churn", "mean_up_s": 1.5, "mean_down_s": 0.3} | returning()),
        (0.05, {"name": "availability", "file": outages} | returning()),
    )
    for probability, fault in faults:
        draft.maybe(probability, {"faults": [fault]} | draft.guard())
    draft.maybe_set(0.4, "regroup_s", 0.25)


SCHEDULES = (
    {"name": "constant"},
    {"name": "cosine", "over_steps": 16},
    {"name": "cosine", "over_s": 3.0},
    {"name": "linear", "over_epochs": 4},
    {"name": "milestones", "at_steps": [3, 9], "factor": 0.5},
    {"name": "step", "over_steps": 5, "factor": 0.5},
    {"name": "warmup", "over_steps": 4, "then": {"name": "linear", "over_steps": 20}},
)


def _add_optimizer(draft: _Draft) -> None:
    draft.maybe_set(0.4, "optimizer", *OPTIMIZERS.values())
    draft.maybe_set(0.1, "optimizer.clip_norm", 0.5)
    draft.maybe_set(0.05, "optimizer.learning_rate", [draft.pick(0.02, 0.1) for _ in range(draft.workers)])
    draft.maybe_set(0.6, "optimizer.schedule", *SCHEDULES)
    draft.maybe_set(0.1, "optimizer.progress", "own")
    draft.maybe_set(0.15, "optimizer.accumulate", 2)
    if POINTS in str(draft.data["problem"]):
        draft.maybe_set(0.2, "optimizer", {"schedule": "torch"})


def _add_limits(draft: _Draft) -> None:
    # The cluster costs 1 and uses 0.001 kWh in each second.
    prices = {"worker_per_hour": 3600 / draft.workers, "sent_per_gb": draft.pick(0, 1e5)}
    draft.maybe(0.3, {"prices": prices, "watts": 3600 / draft.workers})

    steps = int(draft.random.integers(5, 21))
    gradient_steps = int(draft.random.integers(20, 71))
    limits = {"steps": steps}, {"gradient_steps": gradient_steps}, {"epochs": 3}, {"cost": 2.6}, {"energy_kwh": 0.0026}
    draft.maybe_set(0.6, "until", *limits)
    draft.maybe_set(0.15, "until.time_s", 2.0, 4.0)


def _add_disagreement(draft: _Draft) -> None:
    rules = (
        {"name": "stuck"},
        {"name": "stuck", "value": 0.5},
        {"name": "sign_flipped"},
        {"name": "scaled", "factor": 2},
        {"name": "noisy", "scale": 0.1},
    )
    draft.maybe_set(0.2, "byzantine", *(rule | {"workers": draft.someone()} for rule in rules))
    draft.maybe_set(0.1, "problem.start", "independent", {"linspace": [-1, 2]}, {"distribution": "norm"})

    average = {"name": "average", "values": draft.pick({"linspace": [0, 70]}, {"distribution": "norm"}), "dim": 2}
    draft.maybe(0.15, {"problem": {"model": average}, "optimizer": None})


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
    data = drawn(random)
    stops, repeats, averages, pairwise, shares_progress = (random.random(5) < (0.6, 0.3, 0.3, 0.2, 0.3)).tolist()
    data["until"] = data["until"] | {"time_s": 3.0, "target": stops}
    data["repeats"] = 2 if repeats else 1
    data["target"] = {"train_loss": pick(random, (0.5, 2.2))} if "optimizer" in data else {"mean_error": 0.1}
    data["probe"] |= {"every_s": max(0.25, data["probe"]["every_s"]), "pairwise": pairwise, "values": False}
    if averages and "optimizer" in data:
        data["probe"]["running_average"] = {"half_life_s": 0.5}
    if shares_progress and "optimizer" in data:
        data["optimizer"] |= {"progress": "run", "schedule": {"name": "warmup", "over_steps": 5}}
    key = "target.train_loss" if stops and random.random() < 0.3 else pick(random, VARIED)
    return runnable(data), key, VARIED[key]


# The parameters of algorithms.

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
    {"name": "low_rank", "rank": 1},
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
    "silent": lambda random, workers: int(random.integers(workers)),
    "sit_out_probability": _among(0.0, 0.3, 1.0),
    "spread": _among(0.0, 0.1),
    "staleness": _among(0, 1, 4),
    "threshold": _among(0.0, 0.013, 0.37),
    "threshold_decay": _among(0.0, 0.5),
    "timeout_s": _among(0.05, 0.2, 0.7, 2.0),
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
