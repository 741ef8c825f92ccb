"""A stand-in for a CUDA device, whose tensors have real values because the CPU computes them.

A tensor is on the GPU if its storage is marked so. It then reports the device `cuda:0`, and as on a real GPU:

- an operation that mixes it with tensors of the CPU raises, also in a backward pass, and so does `.numpy()`;
- random operations draw from the GPU's generator, which is independent of the CPU's;
- CUDA is initialized at first use, and PyTorch's own code defers seeding until then.

It has no streams, CUDA kernels or memory limit, and exists only in the thread that installs it.
"""

from __future__ import annotations

from contextlib import contextmanager
from types import SimpleNamespace

import pytest
import torch
import torch._dynamo  # PyTorch imports it at the first dispatch; it must not see the patched `torch.cuda`
from torch._C import _functorch
from torch.nn.parameter import is_lazy
from torch.overrides import TorchFunctionMode
from torch.utils._python_dispatch import TorchDispatchMode

aten = torch.ops.aten

GPU = torch.device("cuda", 0)
CPU = torch.device("cpu")

PROPERTIES = {torch.Tensor.device.__get__: GPU, torch.Tensor.is_cuda.__get__: True, torch.Tensor.is_cpu.__get__: False}
"""The answers of a tensor on the GPU."""

TRANSFERS = {aten.copy_, aten._foreach_copy_, aten.set_}
"""Operations whose operands may be on different devices."""

INDEXING = {aten.index, aten.index_put, aten.index_put_, aten._index_put_impl_}
"""Operations whose second argument, the indices, may be on the CPU."""

WAITING = {torch.Tag.data_dependent_output, torch.Tag.dynamic_output_shape}
"""The tags of operations that return a value, or a shape that depends on values, to the CPU."""


class MixedDevices(RuntimeError):
    """An operation has operands on the CPU and on the GPU."""


class Gpu:
    """The device.

    Attributes:
        synchronizations: The operations so far at which the CPU would have waited for the GPU.
        destination: The device that the current call of a PyTorch function names, or None.
        has_gpu_operands: Whether that call has operands on the GPU. The tensors that it creates are then there too.
    """

    def __init__(self):
        self.total_bytes = 0
        self.free_bytes = 0
        self.generator = _Generator()
        self.synchronizations = []
        self.destination = None
        self.has_gpu_operands = False

    @contextmanager
    def installed(self):
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("CUBLAS_WORKSPACE_CONFIG", ":4096:8")  # so that gossim's value does not outlast the test
            for owner, replacements in self._driver().items():
                for name, value in replacements.items():
                    patch.setattr(owner, name, value, raising=False)
            with _Operators(self), _Functions(self):
                yield self

    def _driver(self):
        """Return what replaces the parts of PyTorch that call CUDA, by their owner and name."""
        autocast = torch.autocast
        return {
            torch._C: {
                "_cuda_init": lambda: setattr(torch.cuda, "default_generators", (self.generator,)),
                "_cuda_getDeviceCount": lambda: 1,
                "_cuda_getDevice": lambda: 0,
            },
            torch.cuda: {
                "_cudart": object(),
                "_initialized": False,
                "_queued_calls": [],
                "_lazy_seed_tracker": type(torch.cuda._lazy_seed_tracker)(),
                "_exchange_device": lambda index: 0,
                "_maybe_exchange_device": lambda index: 0,
                "default_generators": (),
                "is_available": lambda: True,
                "device_count": lambda: 1,
                "set_device": lambda device: None,
                "synchronize": lambda device=None: self.synchronizations.append("synchronize"),
                "empty_cache": lambda: None,
                "is_current_stream_capturing": lambda: False,
                "mem_get_info": lambda device=None: (self.free_bytes, self.total_bytes),
                "memory_reserved": lambda device=None: 0,
                "memory_allocated": lambda device=None: 0,
                "get_device_properties": lambda device=None: SimpleNamespace(
                    name="Stand-in", total_memory=self.total_bytes
                ),
            },
            torch.cuda.random: {"device_count": lambda: 1},
            torch.backends.cudnn.m: {"is_acceptable": lambda tensor: False},
            torch: {"autocast": lambda device_type, *others, **named: autocast("cpu", *others, **named)},
        }


class _Generator:
    """The default generator of the GPU. As in CUDA, a seed gives other numbers than on the CPU."""

    def __init__(self):
        self._generator = torch.Generator()
        self._generator.seed()
        self.seed = self._generator.seed
        self.initial_seed = self._generator.initial_seed
        self.get_state = self._generator.get_state
        self.set_state = self._generator.set_state

    def manual_seed(self, seed):
        self._generator.manual_seed(seed ^ 0xC0DA)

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


class _Functions(TorchFunctionMode):
    """Translates between the device that Python code names or asks for, and the CPU."""

    def __init__(self, gpu):
        super().__init__()
        self.gpu = gpu

    def __torch_function__(self, func, types, args=(), kwargs=None):
        kwargs = kwargs or {}
        if func in PROPERTIES:
            return PROPERTIES[func] if _is_on_gpu(args[0]) else func(*args)
        if func in (torch.Tensor.to, torch.Tensor.cuda, torch.Tensor.cpu, torch.Tensor.type_as):
            return self._convert(args[0], *_conversion(func, *args, **kwargs))
        if func in (torch.Tensor.numpy, torch.Tensor.__array__) and _is_on_gpu(args[0]):
            if not kwargs.get("force"):
                raise TypeError("can't convert cuda:0 device type tensor to numpy")
            return self._convert(args[0], CPU, {}).numpy(force=True)
        if func is torch.Tensor.tolist and _is_on_gpu(args[0]):
            self.gpu.synchronizations.append("tolist")
        if func is torch.Tensor.__deepcopy__ and _is_on_gpu(args[0]):  # it copies the storage, not the tensor
            return _put_on_gpu(func(*args, **kwargs))
        destination = None
        if kwargs.get("device") is not None and func is not torch._C._nn._parse_to:
            destination = torch.device(kwargs["device"])
            if func in (torch.as_tensor, torch.asarray):  # they may return the memory that they are given
                return self._convert(func(*args, **kwargs | {"device": None}), destination, {})
            kwargs = kwargs | {"device": _real(destination)}
        return self._call(destination, func, args, kwargs)

    def _convert(self, tensor, destination, options):
        if destination is None:
            return self._call(None, tensor.to, (), options)
        is_moved = _is_on_gpu(tensor) != (destination.type == "cuda")
        if is_moved and destination.type == "cpu":
            self.gpu.synchronizations.append("copy to the CPU")
        options = options | {"copy": is_moved or options.get("copy", False)}
        return self._call(destination, tensor.to, (_real(destination),), options)

    def _call(self, destination, func, args, kwargs):
        if destination is not None and destination.type == "cuda":
            torch.cuda.init()
        self.gpu.destination = destination
        self.gpu.has_gpu_operands = any(map(_is_on_gpu, _tensors(args, kwargs)))
        try:
            return func(*args, **kwargs)
        finally:
            self.gpu.destination = None
            self.gpu.has_gpu_operands = False


class _Operators(TorchDispatchMode):
    """Checks the operands of each ATen operator, and puts its results on their device."""

    def __init__(self, gpu):
        super().__init__()
        self.gpu = gpu

    def __torch_dispatch__(self, func, types, args=(), kwargs=None):
        kwargs = kwargs or {}
        if not self._runs_on_gpu(func, args, kwargs):
            return func(*args, **kwargs)
        if torch.Tag.nondeterministic_seeded not in func.tags:
            return _put_on_gpu(func(*args, **kwargs))
        if any(isinstance(value, torch.Generator) for value in (*args, *kwargs.values())):
            raise MixedDevices(f"{func} on the GPU with a generator of the CPU")
        with self.gpu.generator.as_default():
            return _put_on_gpu(func(*args, **kwargs))

    def _runs_on_gpu(self, func, args, kwargs):
        """Return whether the results are on the GPU. Raises MixedDevices where CUDA raises."""
        if func.overloadpacket in TRANSFERS:
            return False  # the target stays where it is
        if self.gpu.destination is not None:
            return self.gpu.destination.type == "cuda"
        operands = _tensors(args, kwargs)
        if not operands or func is aten.lift_fresh.default:
            return self.gpu.has_gpu_operands
        on_cpu = [operand for operand in operands if not _is_on_gpu(operand)]
        if len(on_cpu) == len(operands):
            return False
        if func.overloadpacket in INDEXING:
            indices = _tensors(args[1])
            if any(index.dtype == torch.bool or not _is_on_gpu(index) for index in indices):
                self.gpu.synchronizations.append(str(func))
            on_cpu = [operand for operand in on_cpu if not any(operand is index for index in indices)]
        elif not WAITING.isdisjoint(func.tags) and "output_size" not in kwargs:
            self.gpu.synchronizations.append(str(func))
        written = _tensors(kwargs.get("out") if "out" in kwargs else args[0]) if func._schema.is_mutable else []
        takes_scalars = torch.Tag.pointwise in func.tags or func._schema.is_mutable or func.overloadpacket in INDEXING
        if not all(map(_is_on_gpu, written)) or any(operand.dim() or not takes_scalars for operand in on_cpu):
            raise MixedDevices(f"{func} has operands on cuda:0 and on the CPU")
        return True


def _conversion(func, tensor, *args, **kwargs):
    """Return the device to which a call of `to`, `cuda`, `cpu` or `type_as` moves a tensor, and its other options."""
    if func in (torch.Tensor.cuda, torch.Tensor.cpu):
        return (GPU if func is torch.Tensor.cuda else CPU), {}
    copy = kwargs.pop("copy", False)
    device, dtype, _, memory_format = torch._C._nn._parse_to(*args, **kwargs)
    if args and isinstance(args[0], torch.Tensor) and _is_on_gpu(args[0]):
        device = GPU
    return device, {"dtype": dtype, "copy": copy, "memory_format": memory_format or torch.preserve_format}


def _real(device):
    return CPU if device.type == "cuda" else device


def _tensors(*values):
    found = []
    for value in values:
        if isinstance(value, torch.Tensor):
            found.append(value)
        elif isinstance(value, list | tuple):
            found += _tensors(*value)
        elif isinstance(value, dict):
            found += _tensors(*value.values())
    return found


def _storage(tensor):
    while _functorch.is_functorch_wrapped_tensor(tensor):
        tensor = _functorch.get_unwrapped(tensor)
    if tensor.layout == torch.strided:
        return tensor.untyped_storage()
    with torch._C._DisableTorchDispatch():
        return (tensor._values() if tensor.is_sparse else tensor.values()).untyped_storage()


def _is_on_gpu(tensor):
    return not is_lazy(tensor) and hasattr(_storage(tensor), "is_on_gpu")


def _put_on_gpu(result):
    for tensor in _tensors(result):
        _storage(tensor).is_on_gpu = True
    return result
