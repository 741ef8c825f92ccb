"""The sections that a scenario may leave out: the cluster, and the interval between probes."""

from __future__ import annotations

import math
from collections.abc import Mapping
from contextlib import suppress
from statistics import fmean
from typing import Any

from ..cluster.compute.compute_time import ComputeSettings
from ..cluster.network.section import NetworkSettings
from ..errors import InputError
from ..files.trust import current_trust
from ..settings import Settings
from .derived import steps_limit
from .overrides import Sections, plain_copy

NO_CLUSTER: Sections = {"compute": {"time_s": 1.0}, "network": {"latency_s": 0.0, "bandwidth_bytes_per_s": None}}

NO_CLUSTER_NOTE = "No cluster: a step takes one second and messages are free, so time counts steps."

PROBES = 50
TIMED_WORKERS = 64
"""The default number of probes, and the number of workers whose first steps give the duration of a run."""

AS_IN_0_7 = "the default of gossim 0.7"
"""The `probe.every_s` with which `gossim.compat.defaults_0_7` gives a large problem the probes of a small one."""


def with_defaults(written: Mapping[str, Any], every_s: float = 1.0) -> Sections:
    """Return a scenario with `NO_CLUSTER` if it has neither of its sections, and with `every_s` if it has none."""
    data = dict(written)
    if not NO_CLUSTER.keys() & data.keys():
        data |= plain_copy(NO_CLUSTER)
    if lacks_interval(data):
        data["probe"] = {"every_s": None, **data.get("probe", {})} | {"every_s": every_s}
    return data


def lacks_interval(written: Mapping[str, Any]) -> bool:
    probe = written.get("probe", {})
    return isinstance(probe, Mapping) and str(probe.get("every_s", AS_IN_0_7)) == AS_IN_0_7


def has_no_cluster(settings: Settings) -> bool:
    """Return whether the simulated seconds of a training run count the minibatches of each worker."""
    if not (settings.problem and settings.problem.model.learns) or settings.times_of or settings.network is None:
        return False
    if dict(settings.compute) != dict(ComputeSettings.model_validate(NO_CLUSTER["compute"])):
        return False
    return settings.network.model_dump() == NetworkSettings.model_validate(NO_CLUSTER["network"]).model_dump()


def mean_step_s(settings: Settings) -> float:
    """Return the mean time of the workers' first steps, or 0 if it is unknown."""
    if current_trust().files and settings.compute.time_s != "measured":
        with suppress(InputError):  # the run reports data or a model that cannot be loaded
            return fmean(settings.gradient_s(0, worker)(0.0) for worker in range(min(settings.workers, TIMED_WORKERS)))
    return 0.0


def default_interval_s(settings: Settings) -> float:
    """Return 1, 2 or 5 times a power of ten that gives about `PROBES` probes if no worker waits."""
    end_s = min(settings.until.time_s or math.inf, settings.budget_s())
    if step_s := mean_step_s(settings):
        with suppress(InputError):  # the run reports data that cannot be loaded
            end_s = min(end_s, (steps_limit(settings) or math.inf) / settings.workers * step_s)
    if not math.isfinite(end_s):
        return 1.0
    wanted = max(end_s / PROBES, min(step_s, end_s), 1e-9)
    exponent = math.floor(math.log10(wanted))
    intervals = [float(f"{digit}e{exponent}") for digit in (1, 2, 5, 10)]
    return min(intervals, key=lambda interval: abs(math.log(interval / wanted)))
