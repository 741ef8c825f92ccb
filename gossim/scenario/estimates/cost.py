"""Roughly estimate the cost of an arm: memory from the number and size of rows, and run time from the number of steps.

The estimate uses only what an algorithm declares about itself. It ignores waiting and message queues.
"""

from __future__ import annotations

import math
import statistics
from typing import NamedTuple

from ...algorithms._base import averages_every_gradient, groups_of
from ...algorithms._coupling import waits_for_messages
from ...cluster.collectives.base import Link
from ...cluster.compute.replay import Replay
from ...cluster.compute.stragglers import Straggler
from ...cluster.compute.work_time import WorkTime
from ...cluster.durations import Distribution
from ...cluster.network.section import NetworkSettings
from ...cluster.times_of import Kind
from ...cluster.topology.base import GraphSettings
from ...cluster.topology.matchings import Matchings
from ...cluster.topology.redrawn import RedrawnRegular
from ...problems.data import load_data, outputs_of, task_of
from ...problems.footprint import Footprint, footprint_of
from ...problems.thresholds import THRESHOLDS
from ...timing.core.timeline import TIMELINE_INTERVALS
from ...timing.settings.probe_grid import ProbeGrid
from ..arm import Arm
from ..derived import rows_of_window_bytes, steps_limit, window_size
from .machine import concurrent_gradients, torch_threads

PYTHON_BYTES = 15e7
TORCH_BYTES = 35e7
WORKER_BYTES = 3000
LINK_BYTES = 400
GRAPH_LINK_BYTES = 100
TABLE_ROW_BYTES = 250
TASK_BYTES = 5000

ROWS = 8
"""The rows per worker of a small model: parameters, gradient, optimizer state, and copies for batches and probes."""

SHARED_ROWS = 4
CHECK_ROWS = 12
"""The rows that a large model needs regardless of the workers (module, initial value, mean), and at start-up."""

STORED_ROWS = 2**17
MINIBATCHES = 64
"""The table rows held in memory if tables are written to disk, and the minibatches drawn at a time per worker."""

TASK_S = 5e-3
EVENT_S = 3e-5
PROBE_S = 1e-3
FLOPS_PER_S = 2e10
MOVE_FLOPS = 100
"""The speed of one core, and the operations that take as long as moving a parameter through memory."""

LONG_S = 600.0
"""Work of more than this many seconds of one core, or of the GPU, is announced."""

DENSE_MODELS = ("mlp", "logistic", "linear")
"""The models that use each parameter once per sample."""

REUSES = 15
"""A guess of how often per sample a convolutional or custom model uses each parameter.

It serves choices that must not depend on a timing, or that precede building the model. `runner.workload` times it.
"""

READ_S = 2e-4
"""The additional time of a step in an algorithm that reads values, because fewer operations are batched."""

INTERVAL_ROWS = 3
"""An interval of the timeline is an object until the run ends, and takes the memory of this many table rows."""

FEW_PARAMETERS = 10
"""The values of a model of up to this size are recorded by default, because they take about a row of `workers`."""

VALUES_COPIES = 4
"""How many copies of the recorded values of a larger model are in memory while they are written."""

QUANTILES = 64

MEASURED_S = 0.01
"""The assumed time of a gradient with `compute.time_s: measured`, before a real run has measured it."""

Amounts = dict[str, float]
"""Amounts by description. Each description ends with the scenario keys that determine the amount, in parentheses."""

TRANSFERS = "transfers in all-reduces (until, workers, algorithm.collective)"


class Cost(NamedTuple):
    """The estimated cost of an arm.

    `steps`, `events`, `bytes_sent` and `work_s`, in seconds of one core, are for one seed. The host `memory` is for all
    seeds, in bytes.
    """

    steps: float
    events: Amounts
    bytes_sent: float
    work_s: float
    memory: Amounts

    @property
    def clock_s(self) -> float:
        """The part of `work_s` that is spent in the timing plane."""
        return sum(self.events.values()) * EVENT_S


def cost(
    arm: Arm, seeds: int = 1, gradients: bool = True, stored: bool = False, dim: int | None = None, on_gpu: bool = False
) -> Cost:
    """Estimate the cost of an arm, whose tables are kept in memory or `stored`. `dim` is the size of a custom model."""
    dim = dim or (arm.problem and arm.problem.parameters()) or 0
    size_bytes = (arm.network and arm.network.message_bytes) or dim * arm.number_bits // 8
    steps, end_s = run_length(arm, size_bytes)
    probes = arm.probe.grid.intervals_until(end_s) + 2
    peers = arm.algorithm.peers_each(arm) if arm.workers > 1 else 0

    events = {
        "gradient steps (until, workers, compute.time_s)": steps * arm.accumulate + arm.workers,
        "messages (until, workers, compute.time_s, topology)": steps * peers * arm.gossip_rounds if peers else 0,
        TRANSFERS: _collective_messages(arm, steps, size_bytes),
        "probes (until, probe.every_s)": probes,
        "measurements of a worker (until, workers, probe.every_s)": probes * arm.workers,
        "failures and slow intervals (until, workers, faults, compute.stragglers)": _state_changes(arm, end_s),
    }

    per_probe = arm.workers * (1 + arm.probe.modes + arm.probe.pairwise * (arm.workers - 1) / 2)
    rows = min(probes * per_probe, STORED_ROWS + 2 * per_probe) if stored else seeds * probes * per_probe
    rows += min(steps, TIMELINE_INTERVALS) * INTERVAL_ROWS
    link_bytes = max(peers * LINK_BYTES, _graph_degree(arm) * GRAPH_LINK_BYTES)
    memory = {
        "for Python (the scenario)": PYTHON_BYTES,
        "for workers and links (workers, topology)": arm.workers * (WORKER_BYTES + link_bytes),
        "for tables (probe.every_s, workers, until, repeats)": rows * TABLE_ROW_BYTES + seeds * TASK_BYTES,
    }

    work_s = TASK_S + sum(events.values()) * EVENT_S
    if gradients and arm.problem:
        memory["for torch (the scenario)"] = TORCH_BYTES
        if not on_gpu:
            memory |= _parameter_memory(arm, dim, steps, peers) | data_memory(arm, dim, on_gpu=False)
        if arm.probe.values is not False and dim <= FEW_PARAMETERS:
            memory["for values (probe.values)"] = min(rows, seeds * probes * arm.workers) * dim * arm.precision_bits / 8
        elif arm.probe.values:
            memory["for values (probe.values)"] = VALUES_COPIES * seeds * values_bytes(arm, dim)
        work_s += probes * PROBE_S + _operations(arm, dim, steps * arm.accumulate, probes) / FLOPS_PER_S
        if arm.algorithm.reads_values():
            work_s += steps * READ_S
    return Cost(steps, events, 2 * steps * size_bytes * arm.gossip_rounds if arm.workers > 1 else 0, work_s, memory)


def _collective_messages(arm: Arm, steps: float, size_bytes: int) -> float:
    """Estimate the messages of collectives that simulate each of them."""
    if arm.network is None or arm.workers == 1:
        return 0
    rounds = steps / arm.workers / arm.steps_per_round
    link = Link(_known_delay_s(arm.network), 0.0, 0.0)
    messages = 0.0
    for group in groups_of(arm.algorithm, arm):
        if group.collective.sends:
            members = min(arm.workers, group.size or len(group.members or ()) or arm.workers)
            each = group.collective.cost(members, size_bytes, link)
            in_time = arm.until.time_s / each.seconds if arm.until.time_s and each.seconds else math.inf
            messages = max(messages, min(rounds, in_time) * each.messages * arm.workers / members)
    return messages


def values_bytes(arm: Arm, dim: int, grid: ProbeGrid | None = None) -> float:
    """Estimate the size of all workers' parameters in one seed, at the arm's probes or at those of a `grid`."""
    row_bytes = dim * arm.precision_bits // 8
    size_bytes = (arm.network and arm.network.message_bytes) or row_bytes
    steps, shortest_s = run_length(arm, size_bytes)
    waiting_s = steps / arm.algorithm.training_at_once(arm.workers) * _waiting_s(arm, size_bytes)
    end_s = min(shortest_s + waiting_s, arm.end_s)
    return ((grid or arm.probe.grid).intervals_until(end_s) + 1) * arm.workers * row_bytes


def _graph_degree(arm: Arm) -> float:
    """Return the links per worker of a graph that may be dense, and is held in memory whatever the algorithm sends."""
    topology = arm.topology
    if isinstance(topology, Matchings):
        return topology.base.mean_degree(arm.workers)
    if isinstance(topology, GraphSettings | RedrawnRegular) and topology.is_random:
        return topology.mean_degree(arm.workers)
    return 0


def run_length(arm: Arm, size_bytes: float) -> tuple[float, float]:
    """Estimate the total steps and the simulated seconds. If workers wait for peers, a step includes one message."""
    end_s = arm.end_s
    limit = max(steps_limit(arm) or math.inf, arm.algorithm.steps_counted_together())
    time_s = arm.compute.time_s
    if isinstance(time_s, Replay) and time_s.at_end == "stop":
        limit = min(limit, sum(map(len, time_s.recorded().values())) // arm.accumulate)
    step_s = mean_gradient_s(arm, end_s)
    if not step_s:  # the run fails immediately
        return 0, 0
    training = arm.algorithm.training_at_once(arm.workers)
    shortest_s = min(end_s, limit / training * step_s)
    return min(limit, training * end_s / (step_s + _waiting_s(arm, size_bytes))), shortest_s


def _waiting_s(arm: Arm, size_bytes: float) -> float:
    """Return the time of one message per gossip round if workers wait for their peers, and otherwise 0."""
    if arm.network is None or arm.workers == 1 or not waits_for_messages(arm.algorithm, arm):
        return 0.0
    bytes_per_s = arm.network.bandwidth_bytes_per_s
    sending_s = size_bytes / bytes_per_s if isinstance(bytes_per_s, float) else 0.0
    return arm.gossip_rounds * (sending_s + _known_delay_s(arm.network))


def _known_delay_s(network: NetworkSettings) -> float:
    """Return the delay of a message. A latency that differs between links or over time counts as 0."""
    latency_s = network.latency_s if isinstance(network.latency_s, float) else 0.0
    return network.message_delay_s(latency_s)


def mean_gradient_s(arm: Arm, end_s: float) -> float:
    """Return the mean time of a step's gradients. Random times are capped at `end_s`, when the run stops."""
    time_s = arm.compute.time_s
    if arm.times_of:
        return float(arm.times_of.seconds(0, Kind("gradient", 0)).mean())
    if time_s == "measured":
        return MEASURED_S
    if isinstance(time_s, Distribution):
        times_s = [min(time_s.quantile((index + 0.5) / QUANTILES), end_s) for index in range(QUANTILES)]
    elif isinstance(time_s, Replay):
        times_s = [float(recorded.mean()) for recorded in time_s.recorded().values()]
    elif isinstance(time_s, WorkTime):
        times_s = [arm.work_s(0) or 0]
    elif isinstance(time_s, str) and arm.trace:
        times_s = [device.s_per_sample * (arm.samples_per_gradient(0) or 1) for device in arm.trace.devices()]
    else:
        times_s = [float(time_s)]
    mean_s = arm.accumulate * sum(times_s) / len(times_s)
    for rule in arm.compute.stragglers:
        if mean_s:
            mean_s /= _relative_speed(arm, rule, mean_s)
    return mean_s


def _relative_speed(arm: Arm, rule: Straggler, step_s: float) -> float:
    """Return the factor by which a rule changes the rate of steps. Only constant or recurring slow intervals count."""
    first = rule.profile(0)
    if not (first.is_constant or first.changes_per_s):
        return 1.0
    share = rule.count(arm.workers) / arm.workers * first.share
    factors = (profile.factor + arm.accumulate * profile.extra_s / step_s for profile in rule.profiles(arm.workers))
    return 1 - share + statistics.fmean(share / factor for factor in factors)


def _state_changes(arm: Arm, end_s: float) -> float:
    """Estimate the total number of failures, recoveries, and starts and ends of slow intervals."""
    failures = [(rule, 2 / rule.rate.cycle_s) for rule in arm.faults if rule.rate]
    slowdowns = [(rule, rule.profile(0).changes_per_s) for rule in arm.compute.stragglers]
    return sum(rule.count(arm.workers) * end_s * per_s for rule, per_s in failures + slowdowns if per_s)


def _parameter_memory(arm: Arm, dim: int, steps: float, peers: float) -> Amounts:
    """Estimate the memory of all rows on a CPU."""
    row_bytes = dim * arm.precision_bits // 8
    if arm.problem and arm.problem.data and row_bytes >= THRESHOLDS["cpu"].large_row_bytes:
        rows = large_rows(arm, peers)
    else:
        gradients, _ = window_size(arm.workers, max(1, row_bytes))
        rows = arm.nodes * ROWS + min(steps, gradients, rows_of_window_bytes(max(1, row_bytes)))
    return {"for parameters (workers, problem.model)": rows * row_bytes + arm.workers * WORKER_BYTES}


def largest_batch(arm: Arm) -> int:
    """Return the largest batch size, without listing one for each of what may be a billion workers."""
    size = arm.problem.batch_size if arm.problem else None
    return max(arm.batch_sizes) if size == "all" or isinstance(size, tuple) else size or 1


def data_memory(arm: Arm, dim: int, on_gpu: bool) -> Amounts:
    """Estimate the memory of the data, the activations and the frozen parameters on the device that computes."""
    problem = arm.problem
    itemsize = arm.precision_bits // 8
    samples = 0.0
    footprint = arm_footprint(arm)
    if problem and problem.data:
        data = problem.data
        batch = largest_batch(arm)
        activations = batch * footprint.activations * itemsize
        if activations and not on_gpu:
            activations *= min(arm.workers, torch_threads(), concurrent_gradients(activations + dim * itemsize))
        in_memory = batch * min(arm.workers, 8) + (data.train_samples if data.is_resident(on_gpu) else 0)
        samples = batch * arm.workers * MINIBATCHES * 8 + max(activations, footprint.evaluation * itemsize)
        samples += (1 if on_gpu else 3) * abs(math.prod(data.shape)) * itemsize * in_memory  # loading makes copies
    memory = {"for data and minibatches (workers, problem.batch_size, problem.data, problem.model)": samples}
    if problem and problem.data and problem.data.in_files and not on_gpu:
        processes = max((loader.num_workers for loader in load_data(problem.data).loaders.values()), default=0)
        memory["for reading samples (num_workers of the DataLoader)"] = processes * PYTHON_BYTES
    if footprint.frozen:
        memory["for frozen parameters (problem.model)"] = footprint.frozen * itemsize
    return memory


def arm_footprint(arm: Arm) -> Footprint:
    if arm.problem is None or (data := arm.problem.data) is None:
        return Footprint()
    return footprint_of(arm.problem.model, data.shape, outputs_of(data))


def large_rows(arm: Arm, peers: float) -> float:
    """Estimate how many distinct rows `numeric.large_rows` stores at its peak."""
    state = 1 + (arm.optimizer.state_vectors if arm.optimizer else 0)
    if averages_every_gradient(arm.algorithm, arm):  # the workers share their state
        rows = arm.workers + 2.0 * state
    else:  # each also has a gradient, and may have sent parameters that it has since changed
        rows = arm.nodes * (state + (1.5 if peers else 1.0))
    return max(rows + SHARED_ROWS, CHECK_ROWS)


def _operations(arm: Arm, dim: int, steps: float, probes: float) -> float:
    """Estimate the arithmetic operations."""
    problem = arm.problem
    moved = MOVE_FLOPS * dim * (steps + probes * arm.workers)
    if problem is None or problem.data is None:
        return moved
    uses = 1 if problem.model.name in DENSE_MODELS else REUSES
    uses = problem.data.shape[0] if task_of(problem.data) == "tokens" else uses
    evaluated = 1.25 * (problem.evaluate.train_samples or problem.data.train_samples)
    own = arm.probe.own_models * min(arm.workers, arm.probe.own_models_sample or arm.workers)
    evaluated *= 1 + own + bool(arm.probe.running_average)
    return moved + (dim + arm_footprint(arm).frozen) * uses * (6 * steps * largest_batch(arm) + 2 * probes * evaluated)
