"""Carries out an arm of a scenario without tables and files: by either executor, with any gradients."""

from __future__ import annotations

import weakref
from functools import partial
from typing import Any

import torch

from gossim.base import rng
from gossim.numeric.expressions import read
from gossim.numeric.functions import apply
from gossim.numeric.recorder import Recorder
from gossim.numeric.reference import Reference
from gossim.problems.build import build
from gossim.problems.gradients.vmapped import Vmapped
from gossim.program import Probe
from gossim.scenario.derived import message_bytes
from gossim.tables import probe_rows, utilisation
from gossim.testing import trajectory
from support.present import present


def gradients_of(arm, seed=0, workers=None, dtype=None, device="cpu"):
    """Return what computes the gradients and losses of an arm.

    It has `initial()`, `gradient(x, worker, step)` for one worker, and `gradients(x, workers, steps)` for several.
    """
    problem = present(arm.problem)
    return build(problem, workers or arm.workers, seed, dtype or arm.precision, torch.device(device))


def use_vmap(problem):
    """Let a problem compute the gradients of all workers in one call of `vmap`, whatever method it has chosen."""
    problem.method = Vmapped(at_once=problem.workers, activation_bytes=0)


def saved_activation_bytes(call):
    """Return the most bytes that autograd holds for backward passes at any time while `call` runs."""
    held, peak = weakref.WeakSet(), 0

    class Saved:
        def __init__(self, tensor):
            nonlocal peak
            self.tensor = tensor.detach()
            held.add(self)
            storages = [each.tensor.untyped_storage() for each in held]
            peak = max(peak, sum({storage.data_ptr(): storage.nbytes() for storage in storages}.values()))

    with torch.autograd.graph.saved_tensors_hooks(Saved, lambda saved: saved.tensor):
        call()
    return peak


def by_the_reference(arm: Any, **options: Any) -> tuple[Any, list[Any], list[Any]]:
    """Return what `gossim.testing.trajectory` returns, computed by the reference executor, one operation at a time."""
    return trajectory(arm, Reference, **options)


def random_stream(seed, purpose, *index):
    """Return numpy's generator from which a run draws for a purpose, such as `peers`."""
    return rng.shared_rng(seed, purpose, *index)


def random_key(seed, purpose, *index):
    """Return the integer key from which a run makes counter-based draws for a purpose."""
    return rng.key(seed, rng.Purpose(purpose), *index)


def rows_following(world, arm, seed=0):
    """Return the rows of a world that has not begun, by number, and a function that runs its next event."""
    reference = Reference(gradients_of(arm, seed), lambda rows, stats: None)
    reference.run(world.program.take())

    def next_event():
        world.clock.step()
        reference.run(world.program.take())

    return reference.rows, next_event


def reader_of(problem, executor):
    """Return the function with which a world reads the values that `executor` has computed."""
    return partial(read, problem, executor)


def _follower(world):
    """Return the functions that execute a world's operations and evaluate its reads. Only a reader needs them."""
    context = world.context
    if not context.algorithm.reads_values():
        return (lambda ops: None), None
    reference = Reference(gradients_of(context.settings, context.seed), lambda rows, stats: None)
    return reference.run, reader_of(reference.problem, reference)


def windows_of(world, gradients=100, freed_rows=10**9):
    """Run a world, and yield its windows. They are executed only if the algorithm reads values."""
    execute, evaluate = _follower(world)
    for ops in world.event_loop(gradients, freed_rows, evaluate):
        execute(ops)
        yield ops


def run_to_end(world, gradients=100, freed_rows=10**9):
    """Run a world as `windows_of` does, and return it."""
    for _ in windows_of(world, gradients, freed_rows):
        pass
    return world


def events_of(world):
    """Run a world, and yield before its first event and after each. Operations are executed as in `windows_of`."""
    return world.events(*_follower(world))


def probes_of(world):
    """Run the timing plane of a world to its end, and return the statistics of each probe."""
    return [op.stats for ops in windows_of(world, 1000) for op in ops if isinstance(op, Probe)]


def table_rows(world, table):
    """Return the rows of the table `exchanges` or `activities` after a run."""
    return list(getattr(probe_rows, table)(world.summary()))


def link_warnings(world):
    """Return the warnings about links that carried more than they can."""
    return utilisation.overload_warnings(world.summary())


def bytes_of_a_message(arm):
    return message_bytes(arm)


def applied(functions, rows):
    """Return what `w.apply` makes of rows `(count, dim)`, with a function for each."""
    return apply(functions, rows)


def recorded_at_a_probe(arm, problem, rows, stats, table):
    """Return what a probe adds to a table if the workers have these rows."""
    observed = probe_rows.Observations("arm", 0)
    Recorder(problem, observed, arm.probe).measure(rows, stats)
    return list(observed.rows(table))
