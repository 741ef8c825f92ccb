"""The default probes of a large problem, which keep measuring from costing more than training."""

from __future__ import annotations

import math
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from ..errors import CachedDrawsError, InputError
from ..formatting import round_significant
from ..process.call_cache import call_cache
from ..settings import ProbeSettings, Target
from ..sim.state.effects import is_self_contained
from ..sim.world import World
from .arm import Arm
from .compared import Compared
from .defaults import PROBES, mean_step_s
from .derived import message_bytes, parameter_bytes, steps_limit
from .overrides import get_path

LARGE_SAMPLES = 10_000
LARGE_PARAMETERS = 1_000_000
"""A problem is large if it has more training samples or trainable parameters than this."""

MIN_TRAIN_SAMPLES = 100
MAX_TRAIN_SAMPLES = 2000
"""The range of the default `probe.train_samples`, which is a tenth of the training split."""

MIN_PROBES = 10

MIN_TIMED_STEPS = 16
MAX_TIMED_EVENTS = 30_000
"""The clock runs for a quarter of an arm, but for at least that many steps per worker and at most this many events."""

NEVER_S = 1e9


def default_probes(scenario: Compared, given: Mapping[str, Any]) -> dict[str, dict[str, Any]]:
    """Return the keys of `probe` for each arm with a large problem for which `given` states no `probe.every_s`."""
    probes = {}
    for name, sections in given["arms"].items():
        arm = scenario.arms[str(name)]
        if all(get_path(each, "probe.every_s") is None for each in (given, sections)) and _is_large(arm):
            train_samples = _train_samples(arm, scenario.target)
            every_s = _interval_s(arm, scenario.target, train_samples)
            probes[str(name)] = {"every_s": every_s, "train_samples": train_samples}
    return probes


def _is_large(arm: Arm) -> bool:
    """Convex models, full batches and data without a test split never count, because their training loss matters."""
    problem = arm.problem
    if not (problem and problem.data) or problem.model.name in ("logistic", "linear") or arm.has_full_batches:
        return False
    try:
        parameters = parameter_bytes(arm) * 8 // arm.number_bits
        is_large = problem.data.train_samples > LARGE_SAMPLES or parameters > LARGE_PARAMETERS
        return is_large and problem.data.has_test_split
    except CachedDrawsError:  # only the first call of a factory reveals this
        raise
    except (InputError, MemoryError):  # the run reports it
        return False


def _train_samples(arm: Arm, target: Target | None) -> int | None:
    assert arm.problem is not None
    assert arm.problem.data is not None
    is_stated = "train_samples" in arm.probe.model_fields_set or any(count for _, count in arm.problem.evaluate)
    if is_stated or (target and {"train", "share"} & set(target.measure.split("_"))):
        return arm.probe.train_samples
    return min(MAX_TRAIN_SAMPLES, max(MIN_TRAIN_SAMPLES, arm.problem.data.epoch_samples // 10))


def _interval_s(arm: Arm, target: Target | None, train_samples: int | None) -> float:
    """Return the interval for `PROBES` probes or, without a target, for as many as training outweighs."""
    steps_per_s = _steps_per_s(arm)
    if not steps_per_s:
        return arm.probe.every_s
    end_s = min(arm.until.time_s or math.inf, arm.budget_s(), (steps_limit(arm) or math.inf) / steps_per_s)
    steps = end_s * steps_per_s / arm.workers
    affordable = steps * arm.accumulate * sum(arm.batch_sizes) / _scored_samples(arm, train_samples)
    probes = PROBES if target else min(PROBES, max(MIN_PROBES, affordable))
    return round_significant(min(NEVER_S, end_s / min(probes, max(1, steps))), 2)


def _scored_samples(arm: Arm, train_samples: int | None) -> int:
    """Return the number of samples on which one probe evaluates the mean model."""
    assert arm.problem is not None
    assert arm.problem.data is not None
    limits = dict(arm.problem.evaluate)
    sizes = {split: limits[f"{split}_samples"] or size for split, size in arm.problem.data.split_sizes().items()}
    sizes["train"] = min(sizes["train"], train_samples or sizes["train"])
    return sum(sizes.values())


def _steps_per_s(arm: Arm) -> float:
    """Return the steps of all workers per second: from the clock if it can run alone, and else without waiting."""
    step_s = mean_step_s(arm)
    if not step_s:
        return 0.0
    if is_self_contained(arm.algorithm) and not arm.algorithm.reads_values():
        with suppress(Exception):  # a user's algorithm may raise anything, which the run reports
            key = type(arm.algorithm), arm.model_dump_json(exclude={"probe": True, "optimizer": {"learning_rate"}})
            if key not in call_cache():
                call_cache()[key] = _simulated_steps_per_s(arm)
            return call_cache()[key] or arm.workers / step_s
    return arm.workers / step_s


def _simulated_steps_per_s(arm: Arm) -> float:
    limit = steps_limit(arm)
    unprobed = arm.model_copy(update={"probe": ProbeSettings(every_s=NEVER_S)})
    world = World(
        unprobed, arm.algorithm, 0, message_bytes(arm), limit, with_gradients=False, stepwise=True, is_preview=True
    )
    enough = max(MIN_TIMED_STEPS * arm.workers, (limit or math.inf) / 4)
    has_outages = arm.faults or (arm.network and arm.network.partitions)
    if has_outages or any(rule.name == "temporary" for rule in arm.compute.stragglers):
        enough = math.inf  # the start does not represent the run
    for _ in range(MAX_TIMED_EVENTS):
        if not world.network.messages_sent:  # a long period may precede the first exchange
            enough = max(enough, 2 * world.gradient_steps)
        if world.finished or world.gradient_steps > enough:
            break
        world.clock.step()
    return world.gradient_steps / world.clock.now_s if 0 < world.clock.now_s < NEVER_S else 0.0
