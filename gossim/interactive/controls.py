"""The controls of the page: which settings of an arm can be changed, and to which values.

A request only selects among these values, so it can name neither a file nor a module, and no size is unbounded.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from ..base.formatting import readable_bytes, round_significant
from ..base.limits import LAB_WORKERS
from ..cluster.topology.base import GraphSettings
from ..problems.models._formula import Formula
from ..scenario.arm import Arm

AS_WRITTEN = "scenario"
"""The value of a control that leaves a setting as it is, if that is none of the other options."""

GRAPHS = ("chain", "ring", "star", "grid", "torus", "hypercube", "complete")
MIXINGS = {
    "metropolis_hastings": "Metropolis",
    "lazy": "lazy",
    "local_degree": "local degree",
    "max_degree": "max. degree",
    "best_constant": "best constant",
}
LINK_WEIGHTS = (0.1, 0.2, 0.3, 0.4, 0.5, 0.6)
WORKERS = (2, 3, 4, 6, 8, 12, 16, 24, 32, 64)
FACTORS = (1, 2, 3, 5, 10, 20, 50)
PROBABILITIES = (0, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1)
LOSSES = (0, 0.01, 0.05, 0.1, 0.2, 0.3, 0.5)
LATENCIES_S = (0, 0.001, 0.005, 0.01, 0.05, 0.1, 0.2, 0.5, 1, 2)
MAX_BACKUP = 4

RATE_MULTIPLES = (0.1, 0.25, 0.5, 1, 2, 4, 10)
BANDWIDTH_MULTIPLES = (0.001, 0.01, 0.1, 1, 10, 100)
DURATION_MULTIPLES = (0.25, 0.5, 1, 2, 3)
"""Options as multiples of the scenario's value."""


class Option(NamedTuple):
    """One position of a control: its `value` in a link, its `label`, and the `changes` to the arm, by dotted key."""

    value: str
    label: str
    changes: Mapping[str, Any]


class Control(NamedTuple):
    """A menu, or a slider if its options are ordered. `default` is the value that leaves the arm as it is."""

    key: str
    label: str
    options: Sequence[Option]
    default: str
    is_slider: bool = False

    @property
    def algorithm_fields(self) -> set[str]:
        """The hyperparameters of the algorithm that it sets."""
        paths = {path for option in self.options for path in option.changes}
        return {path.removeprefix("algorithm.") for path in paths if path.startswith("algorithm.")}


def controls_of(arm: Arm) -> list[Control]:
    """Return the controls that have an effect on an arm, in the order in which their changes apply."""
    groups = (_cluster, _algorithm, _network) if arm.workers > 1 else ()
    return [control for group in (*groups, _run) for control in group(arm)]


def _cluster(arm: Arm) -> Iterator[Control]:
    model = arm.problem and arm.problem.model
    lists_workers = isinstance(model, Formula) and model.unfit_workers(arm.workers + 1)
    if not lists_workers or arm.workers > LAB_WORKERS.maximum:
        yield _slider("workers", "workers", "workers", WORKERS, min(arm.workers, LAB_WORKERS.maximum))
    if arm.algorithm.sends_along_topology():
        yield from _graph_and_weights(arm)
    for number, rule in enumerate(arm.compute.stragglers):
        if rule.constant_factor:
            path = f"compute.stragglers.{number}.factor"
            yield _slider("slowdown", "slow worker", path, FACTORS, rule.constant_factor, "{:g}×".format)
            break


def _graph_and_weights(arm: Arm) -> Iterator[Control]:
    topology = arm.topology
    is_weighted = getattr(getattr(arm.algorithm, "aggregate", None), "is_weighted", True)
    uses_weights = is_weighted and arm.algorithm.weight_use() in ("average", "convex")
    has_rule = isinstance(topology, GraphSettings) and not getattr(topology, "weighted", False)
    mixing = topology.model_dump()["mixing"] if has_rule else AS_WRITTEN
    written = topology.model_dump(exclude_defaults=True)
    kept = {"mixing": mixing} if uses_weights and "mixing" in written and not topology.is_directed else {}
    graphs = [Option(name, name, {"topology": {"name": name, **kept}}) for name in GRAPHS]
    is_plain = set(written) <= {"name", "mixing"}
    yield _menu("graph", "graph", graphs, topology.name if is_plain else AS_WRITTEN)
    if uses_weights:
        rules = [Option(name, label, {"topology.mixing": name}) for name, label in MIXINGS.items()]
        numbers = [Option(f"{w:g}", f"{w:g} per link", {"topology.mixing": w}) for w in LINK_WEIGHTS]
        yield _menu("weights", "weights", [*rules, *numbers], str(mixing))


def _algorithm(arm: Arm) -> Iterator[Control]:
    algorithm = arm.algorithm
    for field in ("push_probability", "pull_probability"):
        value = getattr(algorithm, field, None)
        if isinstance(value, float):
            yield _slider("p", f"{field.replace('_', ' ')} p", f"algorithm.{field}", PROBABILITIES, value)
            break
    backup = getattr(algorithm, "backup", None)
    if isinstance(backup, int):
        yield _slider("backup", "backup", "algorithm.backup", range(min(arm.workers, MAX_BACKUP + 1)), backup)
    rule = getattr(getattr(algorithm, "aggregate", None), "name", None)
    if isinstance(rule, str):
        options = [Option(name, name, {"algorithm.aggregate": name}) for name in ("mean", "median")]
        yield _menu("aggregate", "rule", options, rule)


def _network(arm: Arm) -> Iterator[Control]:
    network = arm.network
    if network is None:
        return
    if network.loss is None or isinstance(network.loss, float):
        yield _slider(
            "loss", "lost messages", "network.loss", LOSSES, network.loss or 0, lambda share: f"{100 * share:g}%"
        )
    resend = [Option("no", "no", {"network.resend": False}), Option("yes", "yes", {"network.resend": True})]
    yield _menu("resend", "resend", resend, "yes" if network.resend else "no")
    if isinstance(network.latency_s, int | float):
        yield _slider("latency", "latency", "network.latency_s", LATENCIES_S, network.latency_s, "{:g} s".format)
    rate = network.bandwidth_bytes_per_s
    if isinstance(rate, float) and rate < float("inf"):
        rates = _multiples(rate, BANDWIDTH_MULTIPLES)
        path = "network.bandwidth_bytes_per_s"
        yield _slider("bandwidth", "bandwidth", path, rates, rate, lambda value: f"{readable_bytes(value)}/s")


def _run(arm: Arm) -> Iterator[Control]:
    rate = arm.optimizer.learning_rate if arm.optimizer and arm.problem and arm.problem.model.learns else None
    if isinstance(rate, float):
        yield _slider("rate", "rate η", "optimizer.learning_rate", _multiples(rate, RATE_MULTIPLES), rate)
    if end_s := arm.until.time_s:
        times_s = _multiples(end_s, DURATION_MULTIPLES)
        yield _slider("duration", "run for", "until.time_s", times_s, end_s, "{:g} s".format)


def _multiples(value: float, factors: Sequence[float]) -> list[float]:
    return [round_significant(value * factor, 6) for factor in factors]


def _slider(
    key: str,
    label: str,
    path: str,
    values: Sequence[float],
    default: float,
    describe: Callable[[float], str] = "{:g}".format,
) -> Control:
    by_text = {f"{value:g}": value for value in (*values, default)}
    options = [Option(f"{value:g}", describe(value), {path: value}) for value in sorted(by_text.values())]
    return Control(key, label, options, f"{default:g}", is_slider=True)


def _menu(key: str, label: str, options: list[Option], default: str) -> Control:
    if all(option.value != default for option in options):
        options = [Option(default, "as written" if default == AS_WRITTEN else default, {}), *options]
    return Control(key, label, options, default)
