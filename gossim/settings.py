"""The sections of a scenario that all arms share, and the rules that involve several of them."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Annotated, Any, Literal, Self

from pydantic import BeforeValidator, ConfigDict, GetJsonSchemaHandler, model_validator

from .cluster.compute_time import LEAST_S, ComputeSettings, Pace, ReplayedPace
from .cluster.device_trace import Trace
from .cluster.faults import AnyFault, Restart
from .cluster.network import SHARINGS, NetworkSettings
from .cluster.prices import PerWorker, Prices, of_all
from .cluster.replay import Recorded, Replay
from .cluster.selection import Chosen
from .cluster.times_of import Kind, TimesOf
from .cluster.topology import AnyTopology, Complete
from .cluster.work_time import ByOperations, PerSample, WorkTime
from .errors import nearest
from .files import trust
from .optimizers import AnyOptimizer
from .problems import ProblemSettings
from .problems.metrics import COLUMN, Measure, of_mean_model, on_part
from .rng import Purpose, stream
from .schema.bounds import Bounds
from .schema.fields import (
    AS_TUPLE,
    LARGEST_NUMBER,
    Count,
    Frozen,
    Lasting,
    Positive,
    PositiveQuantity,
    Probability,
    named,
)
from .schema.violations import MISSING, broken_at, rule_error


class Until(Frozen):
    """When a run ends: at the first limit that is reached. `gradient_steps` and `epochs` count all workers together."""

    time_s: PositiveQuantity | None = None
    gradient_steps: Count | None = None
    epochs: Positive | None = None
    cost: PositiveQuantity | None = None
    energy_kwh: PositiveQuantity | None = None

    @model_validator(mode="after")
    def _something_ends_it(self) -> Until:
        if all(limit is None for _, limit in self):
            raise rule_error("must have at least one of time_s, gradient_steps, epochs, cost, energy_kwh")
        return self


class ProbeSettings(Frozen):
    """When and what to measure: every `every_s` simulated seconds, at the start and at the end.

    Attributes:
        every_s: Interval between probes, in simulated seconds.
        gradient_gap: Whether to measure the distance of each worker's gradient from the gradient at the mean
            parameters. This costs two more gradients per worker and probe.
        layers: Whether to measure the consensus distance in each parameter tensor of the model.
        own_models: Whether to score each worker's own model too. Each costs as much as the mean model.
        own_models_sample: The number of workers whose models are scored, drawn for each seed; by default all.
    """

    every_s: Lasting
    gradient_gap: bool = False
    layers: bool = False
    own_models: bool = False
    own_models_sample: Count | None = None

    @model_validator(mode="after")
    def _sample_is_used(self) -> ProbeSettings:
        if self.own_models_sample and not self.own_models:
            raise broken_at(("own_models_sample",), self.own_models_sample, "needs own_models: true")
        return self

    def scored_workers(self, workers: int, seed: int) -> list[int]:
        """Return the workers whose own models are scored."""
        if not self.own_models:
            return []
        return sorted(stream(seed, Purpose.SCORED).permutation(workers)[: self.own_models_sample].tolist())


Goal = Annotated[float, Bounds("in [-1e100, 1e100]", ge=-LARGEST_NUMBER, le=LARGEST_NUMBER)]


class Target(Frozen):
    """The goal whose time is compared between arms: one measure and its value. The first probe that meets it counts.

    The measure is `train_loss`, `test_loss`, `test_accuracy`, or `test_<metric>` for another metric in
    `problem.metrics`; or one of these on validation data or of the workers' own models, such as `validation_loss`.
    """

    model_config = ConfigDict(extra="allow")
    __pydantic_extra__: dict[str, Goal | None]
    train_loss: Positive | None = None
    test_loss: Positive | None = None
    test_accuracy: Probability | None = None

    @model_validator(mode="after")
    def _one_goal(self) -> Target:
        for name in self.__pydantic_extra__:
            if not COLUMN.fullmatch(name):
                rule = f"unknown key{nearest(name, [*Target.model_fields, 'validation_loss', 'test_<metric>'])}"
                raise broken_at((name,), self.__pydantic_extra__[name], rule)
            if on_part("test", of_mean_model(name)) == "test_accuracy" and not 0 <= (getattr(self, name) or 0) <= 1:
                raise broken_at((name,), getattr(self, name), "must be in [0, 1]")
        if sum(goal is not None for _, goal in self) != 1:
            raise rule_error("must have exactly one of train_loss, test_loss, test_accuracy, test_<metric>")
        return self

    @classmethod
    def __get_pydantic_json_schema__(cls, schema: Any, handler: GetJsonSchemaHandler) -> dict[str, Any]:
        """Declare all other keys as metrics."""
        described = handler(schema)
        own = handler.resolve_ref_schema(described)
        own["patternProperties"] = {f"^{COLUMN.pattern}$": own.pop("additionalProperties", {})}
        own["additionalProperties"] = False
        return described

    @property
    def measure(self) -> str:
        """The column of `probes` that has to reach the goal."""
        return next(name for name, goal in self if goal is not None)

    @property
    def goal(self) -> float:
        return float(getattr(self, self.measure))

    @property
    def words(self) -> str:
        """The measure and the goal, as they appear in sentences and figures."""
        return f"{self.measure.replace('_', ' ')} {self.goal:g}"


def _none_is_null(value: Any) -> Any:
    return None if value == "none" else value


class Settings(Frozen):
    """The sections that all arms share and that each arm may override."""

    until: Until
    workers: Count
    problem: Annotated[
        ProblemSettings | None,
        BeforeValidator(_none_is_null, json_schema_input_type=ProblemSettings | Literal["none"] | None),
    ]
    optimizer: AnyOptimizer | None = None
    compute: ComputeSettings
    network: NetworkSettings | None = None
    trace: Trace | None = None
    times_of: TimesOf | None = None
    faults: Annotated[tuple[AnyFault, ...], AS_TUPLE] = ()
    restart: Restart | None = None
    prices: Prices | None = None
    watts: PerWorker | None = None
    topology: AnyTopology = Complete()
    probe: ProbeSettings
    dtype: Annotated[str, named("dtype", ("float32", "float64", "tf32"))] = "float32"
    device: Annotated[str, named("device", ("auto", "cpu", "cuda"))] = "auto"

    @model_validator(mode="after")
    def _fits_together(self) -> Self:
        if not trust.current_trust().files:  # the files may not be opened; they fitted when the scenario was run
            return self
        if self.dtype == "tf32" and self.device == "cpu":
            raise broken_at(("dtype",), self.dtype, "is a way of GPUs, and here is device: cpu; use float32")
        if self.problem is not None and self.optimizer is None:
            raise broken_at(("optimizer",), None, "is required if there is a problem", MISSING)
        if self.problem is None and self.network is not None and self.network.message_bytes is None:
            raise broken_at(("network", "message_bytes"), None, "is required if there is no problem", MISSING)
        for key in ("gradient_gap", "layers", "own_models"):
            if self.problem is None and getattr(self.probe, key):
                raise broken_at(("probe", key), True, "there is no problem, so this cannot be measured")
        if self.probe.own_models and not self.custom_measures:
            raise broken_at(("probe", "own_models"), True, "this model has no loss by which to score them")
        if self.workers > 1 and self.network is None:
            raise broken_at(("network",), None, "is required if there is more than one worker", MISSING)
        if self.workers > 1 and self.network is not None and self.network.limited and self.network.sharing is None:
            rule = f"is required if bandwidth is limited and there are several workers: {', '.join(SHARINGS)}"
            raise broken_at(("network", "sharing"), None, rule, MISSING)
        self._network_fits(self.workers)
        unfit_topology = self.topology.unfit(self.workers)
        if unfit_topology:
            raise broken_at(("topology",), self.topology.model_dump(mode="json"), unfit_topology)
        self._numbers_are_workers(("compute", "stragglers"), self.compute.stragglers)
        self._numbers_are_workers(("faults",), self.faults)
        self._one_for_each_worker()
        self._trace_fits()
        self._replay_fits()
        self._work_is_known()
        self._prices_fit()
        if self.until.epochs is not None and (self.problem is None or self.problem.data is None):
            what = f"the model '{self.problem.model.name}'" if self.problem else "no problem"
            rule = f"{what} has no data, so epochs cannot be counted"
            raise broken_at(("until", "epochs"), self.until.epochs, rule)
        return self

    def _network_fits(self, nodes: int) -> None:
        if self.network is None:
            return
        if (places := self.network.places) and places.workers < self.workers:
            raise broken_at(("network", "places"), dict(places), f"has {places.workers} of {self.workers} workers")
        unfit = self.network.unfit(nodes)
        if unfit:
            key, rule = unfit
            server = f" (worker {self.workers} is the server)" if nodes > self.workers else ""
            raise broken_at(("network", key), self.network.model_dump(mode="json")[key], rule + server)

    def _numbers_are_workers(self, path: tuple[str, ...], rules: Sequence[Chosen]) -> None:
        for number, rule in enumerate(rules):
            for place, worker in enumerate(rule.workers or ()):
                if worker >= self.workers:
                    words = f"must be below {self.workers}: workers are numbered 0 to {self.workers - 1}"
                    raise broken_at((*path, number, "workers", place), worker, words)

    def _one_for_each_worker(self) -> None:
        sizes = self.problem.batch_size if self.problem else None
        rates = self.optimizer.learning_rate if self.optimizer else None
        for path, values in ((("problem", "batch_size"), sizes), (("optimizer", "learning_rate"), rates)):
            if isinstance(values, tuple) and len(values) != self.workers:
                rule = f"must have one for each of {self.workers} workers, and has {len(values)}"
                raise broken_at(path, list(values), rule)
        if isinstance(sizes, tuple) and self.until.epochs is not None:
            rule = "epochs cannot be counted if batch sizes differ; use gradient_steps or time_s"
            raise broken_at(("until", "epochs"), self.until.epochs, rule)

    def _trace_fits(self) -> None:
        timed = self.compute.time_s == "trace"
        limited = self.network is not None and self.network.bandwidth_bytes_per_s == "trace"
        if self.trace is None:
            for path, used in ((("compute", "time_s"), timed), (("network", "bandwidth_bytes_per_s"), limited)):
                if used:
                    raise broken_at(path, "trace", "there is no `trace: {file: ...}` in the scenario")
            return
        unfit = self.trace.unfit(self.workers)
        if unfit and (timed or limited):
            raise broken_at(("trace",), self.trace.file, unfit)
        if timed and self.samples_per_gradient(0) is None:
            raise broken_at(("trace", "samples_per_gradient"), None, "is required if there is no batch_size", MISSING)

    def _replay_fits(self) -> None:
        own = self.compute.time_s
        unfit = own.unfit(self.workers) if isinstance(own, Replay) else None
        if isinstance(own, Replay) and unfit:
            raise broken_at(("compute", "time_s"), own.model_dump(mode="json"), unfit)
        if self.times_of and (unfit := self.times_of.unfit(self.workers)):
            raise broken_at(("times_of",), self.times_of.model_dump(), unfit)
        if own == "measured" and self.compute.stragglers:
            raise broken_at(("compute", "time_s"), own, "only the machines decide, so compute.stragglers must be []")

    def _work_is_known(self) -> None:
        own, path = self.compute.time_s, ("compute", "time_s")
        if isinstance(own, WorkTime) and self.samples_per_gradient(0) is None:
            raise broken_at((*path, "samples_per_gradient"), None, "is required if there is no batch_size", MISSING)
        if isinstance(own, ByOperations) and not (own.flops_per_sample or (self.problem and self.problem.data)):
            raise broken_at((*path, "flops_per_sample"), None, "is required if there is no network to count", MISSING)

    def _prices_fit(self) -> None:
        hourly, between = (
            (self.prices.worker_per_hour, self.prices.between_regions_per_gb) if self.prices else (0, None)
        )
        for path, values, limit in (
            (("prices", "worker_per_hour"), hourly, "cost"),
            (("watts",), self.watts, "energy_kwh"),
        ):
            if isinstance(values, tuple) and len(values) < self.workers:
                raise broken_at(path, list(values), f"must have one for each of {self.workers} workers")
            if getattr(self.until, limit) and not of_all(values or 0, self.workers):
                raise broken_at(("until", limit), getattr(self.until, limit), f"needs {'.'.join(path)} above 0")
        if between is not None and self.workers > 1 and not (self.network and self.network.regions()):
            raise broken_at(("prices", "between_regions_per_gb"), between, "needs a network with regions or places")

    @property
    def accounts(self) -> list[str]:
        """Which of the columns `cost`, `energy_kwh` and `goodput` the probes have."""
        fails = self.restart or any(fault.name == "failures" for fault in self.faults)
        return [name for name, has in (("cost", self.prices), ("energy_kwh", self.watts), ("goodput", fails)) if has]

    def budget_s(self, traffic_cost: float = 0.0) -> float:
        """Return when `until.cost` or `until.energy_kwh` is reached if nothing more is sent; infinity without them."""
        ends, until = [math.inf], self.until
        if until.cost and self.prices:
            ends.append(3600 * (until.cost - traffic_cost) / of_all(self.prices.worker_per_hour, self.workers))
        if until.energy_kwh and self.watts:
            ends.append(3.6e6 * until.energy_kwh / of_all(self.watts, self.workers))
        return min(ends)

    @property
    def uses_trace(self) -> bool:
        """Whether compute times or bandwidths come from the trace."""
        return "trace" in (self.compute.time_s, self.network.bandwidth_bytes_per_s if self.network else None)

    def measures(self, measure: str) -> bool:
        """Return whether the problem has this loss or metric."""
        return measure in self.probed_measures

    @property
    def custom_measures(self) -> dict[str, Measure]:
        """The losses and metrics in the table `own_models`, by column."""
        return self.problem.custom_measures if self.problem and self.probe.own_models else {}

    @property
    def probed_measures(self) -> dict[str, Measure]:
        """The losses and metrics in the table `probes`, by column."""
        found = dict(self.problem.measures) if self.problem else {}
        for column, measure in self.custom_measures.items():
            found |= {f"own_{column}": measure} | ({f"worst_{column}": measure} if measure.better else {})
        return found

    @property
    def number_bits(self) -> int:
        """The bits of a parameter, in memory and in a message."""
        return 64 if self.dtype == "float64" else 32

    @property
    def batch_sizes(self) -> list[int]:
        """The number of samples in a gradient of each worker; 1 without a problem."""
        return self.problem.batch_sizes(self.workers) if self.problem else [1] * self.workers

    def gradients_in_epochs(self) -> int | None:
        """Return how many gradients have the samples of `until.epochs`, or None without that limit."""
        problem = self.problem
        if self.until.epochs is None or problem is None or not (problem.data and problem.batch_size):
            return None
        # Different batch sizes are refused here.
        return math.ceil(min(self.until.epochs * problem.data.epoch_samples / self.batch_sizes[0], 2.0**62))

    @property
    def sends_a_network(self) -> bool:
        """Whether a message is the parameters of a network, and not a number of bytes that the scenario states."""
        return bool(self.problem and self.problem.data) and not (self.network and self.network.message_bytes)

    def tensor_bytes(self) -> list[int]:
        """Return the size of each tensor in a message, in the order of their definition; empty if it is not known."""
        sizes = self.problem.tensor_sizes() if self.problem and self.sends_a_network else []
        return [size * self.number_bits // 8 for size in sizes]

    def samples_per_gradient(self, worker: int) -> int | None:
        """Return the samples per gradient that decide the time of a worker, or None if unknown."""
        section = self.compute.time_s if isinstance(self.compute.time_s, WorkTime) else self.trace
        own = section.samples_per_gradient if section else None
        if own or self.problem is None or self.problem.batch_size is None:
            return own
        sizes = self.problem.batch_size
        return int(sizes[worker] if isinstance(sizes, tuple) else sizes)

    def work_s(self, worker: int) -> float | None:
        """Return the time of a worker's gradient if it follows from the samples. Raises InputError."""
        own, samples = self.compute.time_s, self.samples_per_gradient(worker) or 0
        if own == "measured":
            return 1000 * LEAST_S
        if isinstance(own, PerSample):
            return own.fixed_s + own.per_sample_s * samples
        if isinstance(own, ByOperations):
            counted = self.problem.gradient_flops(samples) if self.problem and not own.flops_per_sample else 0
            return (counted or (own.flops_per_sample or 0) * samples) / (own.flops_per_s * own.efficiency)
        return self.trace.devices()[worker].s_per_sample * samples if self.trace else None

    def gradient_s(self, seed: int, worker: int) -> Pace:
        """Return the times of the gradients of `worker`, in seconds, one after the other."""
        if self.times_of:
            return ReplayedPace(
                seed, worker, Recorded(self.times_of.seconds(seed, Kind("gradient", worker)), True), [], True
            )
        return self.compute.pace(seed, worker, self.workers, self.work_s(worker))
