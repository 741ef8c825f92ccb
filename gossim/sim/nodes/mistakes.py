"""Warnings about settings and declarations that a run, as it was observed, did not use or contradicted."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ...optimizers.schedules import Scheduler
from ..state.context import Context
from ..state.inspection import accesses
from .worker import Worker

LIKE_X = ("X", "model", "parameters", "params", "theta", "w", "weights")


def observed_mistakes(context: Context, workers: Sequence[Worker]) -> list[str]:
    """Return the warnings at the end of a run."""
    uncollected = dict.fromkeys(text for worker in workers for text in worker._uncollected_gossip())
    return [
        *_misnamed_parameters(context, workers[0]),
        *uncollected,
        *_unused_settings(context),
        *_recoveries(context, workers),
        *_overrun_scheduler(context, workers),
    ]


def _misnamed_parameters(context: Context, worker: Worker) -> Iterator[str]:
    """Name each attribute that was set on a worker in place of `w.x`."""
    for name in LIKE_X:
        if name in vars(worker) and (name == "X" or not worker.has_set_x):
            places = (f"{each.place}: " for each in accesses(type(context.algorithm)) if each[:2] == (name, True))
            yield f"{next(places, '')}`w.{name} = …` has no effect on the run; the parameters are `w.x`"


def _unused_settings(context: Context) -> Iterator[str]:
    observed = context.observed
    optimizer = context.settings.optimizer
    if observed.used_graph and not context.algorithm.uses_topology:
        yield "the algorithm used the topology, but its class says `uses_topology = False`; delete that line"
    if optimizer is None or not context.with_gradients or context.steps.taken < 2 * context.settings.workers:
        return
    if not observed.stepped and (optimizer.groups or not optimizer.rests_at_zero_gradient):
        yield (
            f"the optimizer '{optimizer.name}' has no effect apart from its learning rate, because the algorithm never "
            "calls `w.step`; an arm that does gets its momentum, weight decay and other settings"
        )
    if optimizer.clip_norm is not None and context.clips_mean and not observed.clipped:
        yield "optimizer.clip_norm has no effect, because `clips_mean` moves it into `w.step`, which is never called"


def _overrun_scheduler(context: Context, workers: Sequence[Worker]) -> Iterator[str]:
    """Say if fast workers have gone beyond the steps for which a scheduler was written. A cosine then rises again."""
    optimizer = context.settings.optimizer
    mean = context.settings.until.steps
    if not (mean and optimizer and isinstance(optimizer.schedule, Scheduler)):
        return
    if any(worker.optimizer and worker.optimizer.steps > mean + 1 for worker in workers):
        yield f"fast workers took more than {mean:,} steps, and their schedulers continued beyond that step"


def _recoveries(context: Context, workers: Sequence[Worker]) -> Iterator[str]:
    observed = context.observed
    if any(worker.computed_unrestored for worker in workers):
        yield (
            "`brings_back` is set, but a recovered worker went on without joining a group, so it did not get the "
            "others' parameters, and probes left it out; delete `brings_back`, or call `w.group` first"
        )
    uses_otherwise = not observed.stepped_with_mean or any(worker.has_altered_mean for worker in workers)
    if context.has_restored and uses_otherwise and not workers[0].hooks:
        yield (
            "`brings_back` gives a recovering worker the others' parameters and calls `w.step` with the round's mean, "
            "but the algorithm uses that mean otherwise, so the workers may differ from then on"
        )
    if observed.steps_only_with_means and len(workers) > 1 and any(worker.is_outdated for worker in workers):
        yield (
            "averages only gradients, so a worker that has recovered stays apart from the others; average in a "
            "`w.group(brings_back=True)`, which gives it their parameters"
        )
