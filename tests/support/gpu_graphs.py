"""The generators, streams and CUDA graphs of the stand-in GPU in `support.gpu`.

A graph repeats the recorded operators on the same memory, with the numbers that they got during the capture. A replay
takes effect only when another stream waits for it, so code that reads its results without waiting gets stale values.
"""

from __future__ import annotations

import re
from contextlib import contextmanager

import torch
from torch.utils._pytree import tree_leaves, tree_map_only

CpuGenerator = torch.Generator

OUT_OF_RANGE = re.compile(r"(Target|index) .*out of (bounds|range)|should be between 0 and 1")
"""Matches the errors of the CPU's kernels that are assertions on CUDA."""


class Generator:
    """A generator of the GPU. As in CUDA, a seed gives other numbers than on the CPU."""

    def __init__(self, state=None):
        self.state = state or CpuGenerator()
        if state is None:
            self.state.seed()

    def __getattr__(self, name):
        if name not in ("seed", "initial_seed", "get_state", "set_state"):
            raise AttributeError(name)
        return getattr(self.state, name)

    def manual_seed(self, seed):
        self.state.manual_seed(seed ^ 0xC0DA)

    def graphsafe_get_state(self):
        return Generator(self.state)

    def graphsafe_set_state(self, other):
        self.state = other.state

    @contextmanager
    def as_default(self):
        """Let the CPU's kernels draw from this generator."""
        of_cpu = torch.get_rng_state()
        torch.set_rng_state(self.get_state())
        try:
            yield
        finally:
            self.set_state(torch.get_rng_state())
            torch.set_rng_state(of_cpu)


def generator_class():
    """Return a replacement for `torch.Generator`, which also creates generators of the GPU."""

    class ByDevice(type):
        def __call__(cls, device="cpu"):
            return Generator() if torch.device(device).type == "cuda" else CpuGenerator(device)

        def __instancecheck__(cls, value):
            return isinstance(value, CpuGenerator)

    return ByDevice("Generator", (), {})


class Stream:
    """A stream, with the replays that it has not run yet."""

    def __init__(self):
        self.pending = []
        self.is_ordered = False  # whether it has waited for another stream since its last replay

    def record_event(self):
        return self

    def wait_stream(self, other):
        while other.pending:
            other.pending.pop(0)()
        self.is_ordered = True

    wait_event = wait_stream


class Streams:
    """Knows the current stream."""

    def __init__(self):
        self.default = Stream()
        self.current = self.default

    def new(self, device=None):
        return Stream()

    def set(self, stream):
        self.current = stream

    @contextmanager
    def using(self, stream):
        before = self.current
        self.current = stream
        try:
            yield
        finally:
            self.current = before


class Graph:
    """Stands in for `torch.cuda.CUDAGraph`."""

    def __init__(self, gpu):
        self.gpu = gpu
        self.operators = []

    def capture_begin(self, capture_error_mode):
        if self.gpu.streams.current is self.gpu.streams.default:
            raise RuntimeError("CUDA graphs must be captured on a non-default stream")
        self.generator = self.gpu.generator.graphsafe_get_state()
        self.gpu.capture = self

    def capture_end(self):
        self.gpu.capture = None

    def record(self, func, args, kwargs, result):
        if not (func.is_view or torch.Tag.inplace_view in func.tags):
            with torch._C._DisableTorchDispatch(), torch._C.DisableTorchFunction():
                self.operators.append((func, *tree_map_only(torch.Tensor, _as_captured, (args, kwargs, result))))

    def replay(self):
        stream = self.gpu.streams.current
        assert stream.is_ordered, "the replay may start before its inputs are written"
        stream.is_ordered = False
        stream.pending.append(self._run)

    def _run(self):
        try:
            self._run_operators()
        except (IndexError, RuntimeError) as error:
            if not OUT_OF_RANGE.search(str(error)):
                raise
            self.gpu.has_asserted = True  # only a later call reports it

    def _run_operators(self):
        with torch._C._DisableTorchDispatch(), torch._C.DisableTorchFunction(), self.generator.as_default():
            for func, args, kwargs, captured in self.operators:
                result = func(*args, **kwargs)
                for memory, values in zip(tree_leaves(captured), tree_leaves(result), strict=True):
                    if isinstance(memory, torch.Tensor) and values is not None and not memory.is_set_to(values):
                        memory.copy_(values)


def _as_captured(tensor):
    """Return the memory of a tensor on the GPU, and the present value of a scalar on the CPU."""
    return tensor.data if tensor.is_cuda else tensor.data.clone()
