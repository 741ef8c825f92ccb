"""Every option of every algorithm changes a result. An option that the code ignores fails its test."""

import typing

import pytest

import gossim
from gossim.algorithms import ALGORITHMS as REGISTRY
from support.algorithms import ALGORITHMS, UNRELIABLE, WITH_COLLECTIVE, on_a_ring, reliable_enough

pytestmark = pytest.mark.system

CLUSTER = {
    "workers": 8,
    "until": {"time_s": 3.6},
    "problem": {
        "model": {"name": "mlp", "hidden": [3]},
        "data": {"name": "diabetes", "standardize": True},
        "batch_size": 3,
    },
    "optimizer": {"learning_rate": 1e-4},
    "compute": {
        "time_s": {"distribution": "gamma", "a": 4, "scale": 0.025},
        "stragglers": [{"workers": [5], "factor": 3}],
    },
    "network": {"latency_s": 0.002, "bandwidth_bytes_per_s": 40_000},
    "probe": {"every_s": 2},
    "dtype": "float64",
}

CRASH = {"name": "crash", "workers": [2], "at_s": 0.5, "back_after_s": 2.8, "parameters": "kept"}

QUANTIZE = {"name": "quantize", "bits": 4}

OTHER_VALUES = {
    "aggregate": "median",
    "buckets": 40,
    "clients_per_round": 3,
    "collective": "tree",
    "compression": QUANTIZE,
    "eta": 0.3,
    "outer": {"learning_rate": 0.4},
    "reduction_s_per_byte": 1e-4,
    "send_probability": 0.3,
    "stop": True,
    "timeout_s": 1.1,
    ("decoupled_diloco", "fragments"): 1,
    ("demo", "chunk"): 2,
    ("demo", "collective"): {"name": "ring", "events": True},
    ("diloco", "fragments"): 3,
    ("el_oracle", "degree"): 4,
    ("ssp", "timeout_s"): 3.0,
}
"""The value to try for an option whose default is None or a section, or whose size matters."""

PREREQUISITES = {
    "backward_share": {"buckets": 40},
    "client_sampling": {"clients_per_round": 3},
    "error_feedback": {"compression": QUANTIZE},
    ("allreduce", "stop"): {"backup": 2, "stop": False},
    ("demo", "stop"): {"timeout_s": 0.05, "stop": False},
    ("diloco", "mix"): {"overlap_steps": 1},
    ("downpour", "delay_adaptive"): {"staleness_aware": False},
    ("event_triggered", "send_probability"): {"threshold": None, "threshold_decay": 0.0, "send_probability": 0.6},
    ("fedasync", "b"): {"staleness": "hinge"},
    ("prague", "lead"): {"lead": 1},
    ("rennala", "restart_rule"): {"stop": False},
}
"""The other options that an option needs, in all algorithms or in one."""

REJECTED = {
    ("decoupled_diloco", "error_feedback"): "a worker does not know which of its updates the server used",
    ("demo", "compression"): "demo has its own compression",
    ("eager_sgd", "timeout_s"): "a round does not wait for late workers",
}
"""The options that allow only their default, with the reasons that the errors give."""

NO_FAILURES = "a timeout only detects failures and lost messages, and the algorithm rejects both"

WITHOUT_EFFECT = {
    ("choco", "timeout_s"): NO_FAILURES,
    ("d2", "timeout_s"): NO_FAILURES,
    ("demo", "collective"): "only the ring is allowed, and gossim simulates its messages wherever the formula differs",
    ("exact_diffusion", "timeout_s"): NO_FAILURES,
    ("extra", "timeout_s"): NO_FAILURES,
    ("gradient_tracking", "timeout_s"): NO_FAILURES,
}
"""The options that change nothing, with the reasons."""

OPTIONS = [(name, option) for name, cls in REGISTRY.items() for option in cls.model_fields if option != "name"]


def other_values(name, option, section):
    """Return the values of an option that must each give another result than its value in `section`."""
    field = REGISTRY[name].model_fields[option]
    value = section.get(option, field.default)
    if (name, option) in OTHER_VALUES:
        return [OTHER_VALUES[name, option]]
    if typing.get_origin(field.annotation) is typing.Literal:
        return [choice for choice in typing.get_args(field.annotation) if choice != value]
    if isinstance(value, bool):
        return [not value]
    if option in OTHER_VALUES:
        return [OTHER_VALUES[option]]
    if isinstance(value, int):
        return [2 * value or 1]
    return [value / 2 or 0.5]


def cluster_for(name, option):
    cluster = dict(CLUSTER)
    if REGISTRY[name].uses_topology:
        cluster["topology"] = on_a_ring(name)
    if option == "timeout_s":
        if name not in WITH_COLLECTIVE:  # a server never crashes, so a request to it times out only if it is lost
            cluster["network"] = CLUSTER["network"] | {"loss": 0.05}
        return reliable_enough(name, cluster | {"faults": [CRASH], "heartbeat_timeout_s": None})
    if option == "reset_optimizer":
        cluster["optimizer"] = {"learning_rate": 1e-4, "momentum": 0.5}
    if option == "client_sampling":
        cluster["problem"] = CLUSTER["problem"] | {"weighting": "samples"}
    return cluster


@pytest.mark.parametrize(("name", "option"), OPTIONS)
def test_an_option_changes_a_result(name, option):
    section = (UNRELIABLE if option == "timeout_s" else ALGORITHMS)[name]
    section = section | PREREQUISITES.get(option, {}) | PREREQUISITES.get((name, option), {})
    sections = [section, *(section | {option: value} for value in other_values(name, option, section))]

    arms = {f"arm{number}": {"algorithm": each} for number, each in enumerate(sections)}
    scenario = cluster_for(name, option) | {"arms": arms}
    if (name, option) in REJECTED:
        with pytest.raises(gossim.InputError, match=REJECTED[name, option]):
            gossim.load(scenario)
        return

    results = gossim.run(scenario, quiet=True, jobs=1)
    outcomes = results.summary()[["gradient_steps", "bytes_sent", "consensus_distance", "train_loss", "idle_share"]]
    assert len(outcomes.dropna()) == len(arms)
    assert outcomes.duplicated().any() == ((name, option) in WITHOUT_EFFECT)
