"""A bucketed all-reduce that overlaps communication with the backward pass."""

from __future__ import annotations

from collections.abc import Callable, Generator
from functools import partial
from typing import Any

import simpy

from ...cluster.collectives.buckets import Overlap
from ..state.protocols import Member
from .barrier import AllReduceMean, AllReduceRound
from .base import Contribution


class OverlappedMean(AllReduceMean):
    """An all-reduce that splits its vector into buckets, as PyTorch's DistributedDataParallel does.

    A bucket starts once all members have computed it and the previous bucket has finished. If the collective supports
    several concurrent buckets, it starts as soon as a slot is free. The last bucket is ready only when the whole
    gradient is, so workers wait only for that bucket and for what remains of earlier ones.

    Source: Li et al. 2020, PyTorch Distributed, arXiv:2006.15704, 3.2.3.
    """

    def __init__(self, *args: Any, overlap: Overlap, **kwargs: Any):
        super().__init__(*args, **kwargs)
        self.parts = overlap.parts(self.context.message_bytes, self.context.settings.tensor_bytes)
        self._spans: dict[Member, tuple[int, int]] = {}
        self._running: dict[int, int] = {}  # the start tick of each running bucket, by index
        self._done: simpy.Event = self.context.clock.event()  # occurs when the next bucket is done
        self._mean_row = -1

    def computes(self, worker: Member) -> None:
        """Record that `worker` has started the last gradient before it arrives."""
        self._spans[worker] = worker.compute_span
        if len(self._spans) == len(self.awaited):
            spans = self._spans
            self._spans = {}
            self.context.clock.process(self._run_buckets(self.round, list(spans.values())))

    def bring(self, round_: AllReduceRound, worker: Member, contribution: Contribution) -> simpy.Event:
        for number in self._running:
            self._record_bucket_overlap(worker, number)
        done = super().bring(round_, worker, contribution)
        if self._running:
            worker.activity.enter("sending")
        return done

    def _run_buckets(self, round_: AllReduceRound, spans: list[tuple[int, int]]) -> Generator[simpy.Event, Any, None]:
        clock = self.context.clock
        last = len(self.parts) - 1
        members = sorted(worker.index for worker in self.awaited)
        for number, part in enumerate(self.parts):
            ready = max(begin + round((end - begin) * part.ready_at) for begin, end in spans)
            if number == last:
                yield round_.closed
            elif ready > clock.now:
                yield clock.until(ready)
            while len(self._running) == self.collective.collective.at_once:
                yield self._done
            self._running[number] = clock.now
            for worker in round_.arrived:
                worker.activity.enter("sending")
            over = partial(self._finish_bucket, round_, number)
            self.collective.begin(members, over, part.size_bytes, len(self._running))
        while self._running:
            yield self._done
        self._finish(self._mean_row)

    def _finish_bucket(self, round_: AllReduceRound, number: int) -> None:
        """Finish a bucket."""
        if not round_.closed.triggered:
            for worker in self.awaited:
                if worker not in round_.arrived:
                    self._record_bucket_overlap(worker, number)
                elif len(self._running) == 1:
                    worker.activity.enter("waiting")
        del self._running[number]
        done = self._done
        self._done = self.context.clock.event()
        done.succeed()

    def _record_bucket_overlap(self, worker: Member, number: int) -> None:
        """Record the interval in which the bucket was averaged while `worker` computed."""
        since = self._running[number]
        size_bytes = self.parts[number].size_bytes
        self.context.timeline.add(worker.index, "message", since, self.context.clock.now, size_bytes=size_bytes)

    def _run(self, members: list[int], then_s: Callable[[], float], mean: int) -> None:
        self._mean_row = mean  # used by the last bucket
