"""Runs with the arms `good` and `poor`, whose order is known by construction, and edits that must not change it."""

from dataclasses import replace
from typing import NamedTuple

import numpy as np

import gossim

TIME = "time_to_model_s"
AVERAGING_TIME = "averaging_time_s"
PUSH = {"name": "gosgd_push", "push_probability": 1.0}


class Kind(NamedTuple):
    """The `measure` that must decide, the shared `sections`, and a `knob` with its good and its poor value."""

    measure: str
    sections: dict
    knob: tuple
    algorithm: dict = PUSH
    gradients: bool = True

    def arm(self, value):
        section, key = self.knob[0].split(".")
        arm = {"algorithm": self.algorithm}
        return arm | {section: arm.get(section, {}) | {key: value}}


DIGITS = {"problem": {"model": "logistic", "data": "digits", "batch_size": 16}, "optimizer": {"learning_rate": 0.6}}
BOWL = {"problem": {"model": {"name": "quadratic", "gradient_noise": 0.1}}, "optimizer": {"learning_rate": 0.03}}
NOISE = {"problem": {"model": {"name": "noise", "dim": 20}}, "optimizer": {"learning_rate": 0.1}}
AVERAGE = {"problem": {"model": {"name": "average", "values": [0, 10, 20, 70]}}, "dtype": "float64"}
RESTARTS = {
    "faults": [{"name": "crash", "workers": [1], "at_s": 15, "back_after_s": 1, "parameters": "kept"}],
    "restart": {"checkpoint_every_s": 2, "load_s": 1},
    "prices": {"worker_per_hour": 9},
}
EQUAL_WORK = {
    "problem": {"model": {"name": "quadratic", "condition_number": 1, "gradient_noise": 1}},
    "optimizer": {"learning_rate": 0.5},
    "until": {"steps": 24},
}

RATE = ("optimizer.learning_rate", 0.6, 0.15)
SMALL_RATE = ("optimizer.learning_rate", 0.03, 0.01)
GOSSIP = ("algorithm.push_probability", 1.0, 0.15)
LOCAL = {"name": "local_sgd", "period": 8}
ALLREDUCE = {"name": "allreduce"}

KINDS = {
    "loss": Kind("test_loss", DIGITS, RATE),
    "loss_target": Kind(TIME, DIGITS | {"target": {"test_loss": 2.0}}, RATE),
    "accuracy_target": Kind(TIME, DIGITS | {"target": {"test_accuracy": 0.6}}, RATE),
    "accuracy_missed": Kind("test_accuracy", DIGITS | {"target": {"test_accuracy": 0.999}}, RATE),
    "quadratic": Kind(TIME, BOWL | {"target": {"test_loss": 5}}, SMALL_RATE),
    "quadratic_missed": Kind("test_loss", BOWL | {"target": {"test_loss": 1e-6}}, SMALL_RATE),
    "met_at_start": Kind("test_loss", BOWL | {"target": {"test_loss": 100}}, SMALL_RATE),
    "noise": Kind("mean_consensus_distance", NOISE, GOSSIP),
    "average": Kind(AVERAGING_TIME, AVERAGE, GOSSIP),
    "timing": Kind("steps_per_s", BOWL | {"target": {"test_loss": 5}}, ("algorithm.period", 8, 1), LOCAL, False),
    "restart": Kind("useful_steps_per_s", BOWL | RESTARTS, ("restart.checkpoint_every_s", 2, 100), ALLREDUCE, False),
    # Eight gradients in each step lower the noise floor, and take eight times as long.
    "equal_work": Kind("test_loss", EQUAL_WORK, ("optimizer.accumulate", 8, 1), ALLREDUCE),
}


class Fails(gossim.Algorithm):
    """After one step, all workers wait for a message that never comes."""

    def worker(self, w):
        w.step((yield from w.compute_gradient()))
        yield w.news()


class Stalls(gossim.Algorithm):
    """The same, but one worker keeps the clock running."""

    def worker(self, w):
        w.step((yield from w.compute_gradient()))
        while True:
            yield w.news() if w.index else w.wait(1)


def with_scaled_times(value, factor, key=""):
    if isinstance(value, dict):
        return {name: with_scaled_times(each, factor, name) for name, each in value.items()}
    if isinstance(value, list):
        return [with_scaled_times(each, factor) for each in value]
    return value * factor if value and key.endswith("_s") else value


def variations(name):
    """Return the scenarios of a kind, by the name of their edit."""
    kind = KINDS[name]
    good, poor = map(kind.arm, kind.knob[1:])
    pair = {"good": good, "poor": poor}
    plain = {
        "repeats": 5,
        "workers": 4,
        "until": {"time_s": 24},
        "compute": {"time_s": 1},
        "network": {"latency_s": 0.05, "bandwidth_bytes_per_s": None},
        "probe": {"every_s": 2},
        "arms": pair,
        **kind.sections,
    }
    straggler = {"compute": {"time_s": 1, "stragglers": [{"workers": [-1], "factor": 2}]}}
    edits = {
        "plain": {},
        "twin": {"arms": {"good": good, "poor": good}},
        "steps": straggler | {"until": {"steps": 24}, "repeats": 1},
        "varied": {"repeats": 2, "vary": {"network.latency_s": [0.05, 0.06]}},
        "reordered": {"arms": {"poor": poor, "good": good}},
        "renamed": {"arms": {"zgood": good, "apoor": poor}},
        "scaled": with_scaled_times(plain, 1000),
    }

    if name not in ("noise", "equal_work"):
        edits["slower"] = {"arms": {"good": good, "poor": good | {"compute": {"time_s": 2}}}}
    if "data" in plain["problem"]:
        edits["epochs"] = straggler | {"until": {"epochs": 1}, "repeats": 2}
    if "target" in plain and name != "met_at_start":
        edits["until_target"] = {"until": {"time_s": 24, "target": True}, "repeats": 2}
    if name != "restart":
        edits["failed"] = {"arms": pair | {"other": {"algorithm": Fails}}}
    if name not in ("restart", "equal_work"):
        edits["stalled"] = {"arms": pair | {"other": {"algorithm": Stalls}}}
    if kind.knob in (RATE, SMALL_RATE):
        edits["diverged_first"] = {"arms": {"other": kind.arm(1e38)} | pair}
        edits["worst_first"] = {"arms": {"other": kind.arm(kind.knob[2] / 3)} | pair}
    if kind.knob == SMALL_RATE:
        edits["lossless_first"] = {"arms": {"other": good | NOISE} | pair}
    if name == "quadratic_missed":
        edits["lossless_without_target"] = edits["lossless_first"] | {"target": None}
    if name == "noise":
        edits["one_worker"] = {"arms": pair | {"other": {"algorithm": "sgd", "workers": 1}}}
    return {edit: plain | changes for edit, changes in edits.items()}


def run(kind, scenario, **options):
    """Return the results, also if an arm fails."""
    scenario = dict(scenario)
    vary = scenario.pop("vary", None)
    try:
        return gossim.run(scenario, vary=vary, gradients=kind.gradients, quiet=True, **options)
    except gossim.RunError as error:
        return error.results


def without_samples(results):
    """Return the results as gossim 0.12 would have recorded them."""
    return replace(results, probes=results.probes.assign(mean_consensus_distance=np.nan))
