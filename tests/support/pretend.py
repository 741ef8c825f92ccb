"""Circumstances that a test cannot bring about cheaply: another machine, a full disk, a very long run."""

from __future__ import annotations

import errno
import itertools
import math
import multiprocessing
import os
from contextlib import ExitStack
from dataclasses import replace
from pkgutil import resolve_name

import pytest

from gossim.base.limits import YAML_CHARACTERS
from gossim.problems.thresholds import THRESHOLDS
from gossim.runner import identity
from support.commands import FLUSH

LIMITS = {
    "timeline_intervals": ["runner.simulate.TIMELINE_INTERVALS"],
    "steps_to_share": ["scenario.estimates.grouping.MIN_GROUPED_STEPS"],
    "bytes_of_a_large_table": ["readers.text.plain_table.LARGE_BYTES"],
    "flows_of_a_crowd": ["timing.network.fair_links.CROWD"],
    "drawn_probes": ["plots.drawing.downsampling.MAX_DRAWN_PROBES"],
    "animation_characters": ["report.animation.MAX_ANIMATION_CHARACTERS"],
    "dense_eigenvalues": ["cluster.topology.spectral.DENSE"],
    "looks_at_a_run": ["tables.run_directory.LOOKS"],
    "checkpoint_share": ["runner.checkpoint.SHARE"],
    "uncut_work_s": ["runner.checkpoint.QUICK_S"],
    "graph_bytes": ["problems.thresholds.GRAPH_BYTES"],
    "window_bytes": ["scenario.derived.WINDOW_BYTES"],
    "objects_searched_in_a_dataset": ["problems.data._generators.MAX_VISITED"],
    "steps_to_choose_controls": ["scenario.controls.synchronous.SAMPLE_STEPS"],
    "workers_of_predicted_paths": ["plots.predicted.gosgd.TOTAL_PATH_WORKERS"],
    "setbacks": ["timing.nodes.stagnation.MAX_SETBACKS"],
    "samples_per_probe": ["timing.state.distance_samples.SAMPLES_PER_PROBE"],
    "samples_after_an_event": ["timing.state.distance_samples.PARTS_PER_DOUBLING"],
    "rows_in_memory": ["runner.stored.task_store.IN_MEMORY_ROWS"],
    "rows_of_a_piece": [
        f"{module}.PIECE_ROWS"
        for module in ("tables.pieces", "tables.parquet", "tables.stored_table", "tables.recording")
    ],
}
"""The location of each limit that only large runs reach, or that bounds the work of a search."""

WRITERS = {
    "figures": "gossim.plots.figure_files.write_files",
    "a figure": "gossim.plots.figure_files.render",
    "tables": "gossim.tables.parquet.write_pieces",
    "texts": "gossim.tables.run_directory.write_text",
}


class Pretend:
    """What the fixture `pretend` gives. Everything lasts until `undo`, or the end of the test."""

    def __init__(self):
        self._patch = pytest.MonkeyPatch()
        self._set = self._patch.setattr
        self._contexts = ExitStack()
        self._gpu = None

    def undo(self):
        self._contexts.close()
        self._gpu = None
        self._patch.undo()

    def limits(self, **values):
        """Set some of the LIMITS."""
        for name, value in values.items():
            for place in LIMITS[name]:
                self._set(f"gossim.{place}", value)

    def thresholds(self, **values):
        """Set some thresholds of every kind of device."""
        for device, thresholds in list(THRESHOLDS.items()):
            self._patch.setitem(THRESHOLDS, device, thresholds._replace(**values))

    def checkpoints_after(self, gradients):
        """Let runs with `checkpoint_every_s=0` save their state each time that they have computed these gradients."""
        for module in ("simulate", "group"):
            self._set(f"gossim.runner.{module}.window_size", lambda *_: (gradients, 10**6))
        self.limits(checkpoint_share=math.inf)

    def pairs_are_counted_up_to(self, workers):
        for function in ("by_pair", "exchange_of"):
            self._set(f"gossim.timing.network.traffic.{function}.__defaults__", (workers,))

    def scenario_files_hold(self, characters):
        self._set("gossim.base.files.yaml12.YAML_CHARACTERS", replace(YAML_CHARACTERS, maximum=characters))

    def memory(self, size_bytes):
        self._set("gossim.scenario.estimates.limits.machine_bytes", lambda: size_bytes)

    def gpu(self, total_bytes=2**34, free_bytes=None):
        """Give the machine a CUDA device with this much memory, and return it. See `support.gpu`."""
        from support.gpu import Gpu

        if self._gpu is None:
            self._gpu = self._contexts.enter_context(Gpu().installed())
        self._gpu.total_bytes = total_bytes
        self._gpu.free_bytes = free_bytes or total_bytes
        return self._gpu

    def all_models_are_large(self):
        """Let the batched executor store and compute rows one by one, as it does for large models."""
        self.thresholds(large_row_bytes=0)

    def cores(self, count, control_groups):
        """Let the machine have these cores, and its control groups in this folder. The file `own` there names ours."""
        self._set(os, "sched_getaffinity", lambda _: range(count), raising=False)
        self._set("gossim.scenario.estimates.machine.CGROUP", control_groups)
        self._set("gossim.scenario.estimates.machine.PROCESS_CGROUP", control_groups / "own")

    def versions(self, **versions):
        others = {**identity.versions(), **versions}
        self._set(identity, "_versions", lambda: others)

    def no_extras_are_installed(self):
        for module in ("runner.scheduler", "analysis.export.trackers"):
            self._set(f"gossim.{module}.find_spec", lambda _: None)

    def no_libyaml(self):
        self._set("gossim.base.files.yaml12.CParser", None)

    def writing_fails(self, what, error=None, after=0):
        """Let one of the WRITERS raise an error, by default that of a full disk, after it has written some files."""
        real, calls = resolve_name(WRITERS[what]), itertools.count()

        def write(*arguments, **options):
            if next(calls) >= after:
                raise error or OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
            return real(*arguments, **options)

        self._set(WRITERS[what], write)

    def flushes_are_watched(self):
        """Flush files to the disk, as outside of tests. Returns a list that gets the bytes of each."""
        flushed = []

        def flush(path):
            FLUSH(path)
            flushed.append(path.read_bytes() if path.is_file() else None)

        self._set("gossim.base.files.atomic.flush_to_disk", flush)
        return flushed

    def short_runs_share_banks(self):
        """Returns a list that gets the number of timing planes and of lanes of each group that finished together."""
        self.limits(steps_to_share=0)
        self.thresholds(grouped_step_s=math.inf)
        real, shapes = resolve_name("gossim.runner.group._run_together"), []
        self._set("gossim.runner.group._run_together", lambda own: (real(own), shapes.append((len(own), len(own[0])))))
        return shapes

    def arithmetic_is(self, work):
        """Call `work()` in place of the arithmetic of a run."""
        self._set("gossim.numeric.batched.Batched.run", lambda *_: work())

    def a_merge_averages_twice(self):
        """Change the timing plane, as another version of gossim may."""
        real = resolve_name("gossim.timing.nodes.messaging.Messaging.merge")

        def merge(worker, message):
            worker._combine(worker.row, (0.5, worker.row), (0.5, message.row))
            real(worker, message)

        self._set("gossim.timing.nodes.messaging.Messaging.merge", merge)

    def intervals(self, *intervals):
        """Give each bursty straggler these intervals: whether it is slow, and until when."""
        self._set("gossim.cluster.compute.stragglers.Bursty.intervals", lambda *_: iter(intervals))

    def processes_are_forked(self, then=lambda: None):
        """Let jobs be copies of this process, which saves the seconds of their imports. Each first calls `then`."""
        begin = resolve_name("gossim.runner.backends.processes.begin_process")
        self._set("gossim.runner.backends.processes.process_context", lambda: multiprocessing.get_context("fork"))
        self._set("gossim.runner.backends.processes.begin_process", lambda *arguments: (then(), begin(*arguments)))

    def torchrun_has_started(self, processes):
        """Let a command be the first of these processes, none of which answers."""
        from torch.distributed import HashStore

        from gossim.runner.backends.torchrun import Ranks

        self._set(Ranks, "of_torchrun", lambda: Ranks(HashStore(), 0, processes))

    def the_cluster_was_called_from(self, device, **versions):
        """Let the machine of the command differ from those of the cluster."""
        from gossim.runner.backends.base import SerializedTask

        real = SerializedTask.of

        def order(own):
            identity = own.identity._replace(device=device, versions={**own.identity.versions, **versions})
            return real(own._replace(identity=identity))

        self._set(SerializedTask, "of", order)

    def gradients_are_counted(self, counts=None):
        """Return a list that gets the number of gradients of a quadratic whenever some are computed."""
        kind, counts = resolve_name("gossim.problems.closed_form.QuadraticProblem"), [] if counts is None else counts
        real = kind.gradients

        def gradients(problem, x, workers, steps):
            counts.append(len(x))
            return real(problem, x, workers, steps)

        self._set(kind, "gradients", gradients)
        return counts
