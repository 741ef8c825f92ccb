"""Conversion of a PyTorch user's module, data sets and loss to the sections that name their copies."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any

from ..errors import InputError, error_line
from ..optimizers import OPTIMIZERS
from ..process.copies import named_copy, named_reference

SPLITS = 'write `"data": (train, test)`'


def copied(key: str, value: Any, label: str | None = None) -> str:
    """Return the name of a copy of the value of a scenario's `key`. Raises InputError if it cannot be copied."""
    named = value.func if isinstance(value, partial) else value
    label = label or getattr(named, "__name__", type(named).__name__)
    try:
        return named_copy(value, str(label))
    except Exception as error:  # a user's object may raise anything
        rule = "use a function that is defined at the top level of the script or notebook"
        raise InputError(f"{key} = {label}: cannot be copied ({error_line(error)}); {rule}") from None


def is_importable(value: Any) -> bool:
    """Return whether a class or a function is found under its name in its module."""
    module = sys.modules.get(getattr(value, "__module__", ""))
    return getattr(module, getattr(value, "__name__", ""), None) is value


def _is_a(value: Any, module: str, name: str) -> bool:
    """Like `isinstance`, without importing torch."""
    return module in sys.modules and isinstance(value, getattr(sys.modules[module], name))


def _is_dataset(value: Any) -> bool:
    return _is_a(value, "torch.utils.data", "Dataset")


def _unchanged(value: Any) -> Any:
    return value


def _factory(key: str, value: Any) -> Any:
    return copied(key, value) if callable(value) and not is_importable(value) else value


def _model(value: Any) -> Any:
    if isinstance(value, Mapping) and "name" in value:
        return {**value, "name": _model(value["name"])}
    if _is_a(value, "torch.nn", "Module"):
        for name, parameter in value.named_parameters():
            if parameter._backward_hooks or parameter._post_accumulate_grad_hooks:
                raise InputError(f"problem.model: '{name}' has a gradient hook, which its copies would not run")
        return copied("problem.model", partial(_unchanged, value), type(value).__name__)
    return _factory("problem.model", value)


def _data(value: Any) -> Any:
    section = value if isinstance(value, Mapping) else {"name": value}
    source = section.get("name")
    if isinstance(source, list | tuple) and not all(isinstance(split, str | int | float) for split in source):
        return _splits(source, section)
    _reject_loader(source)
    if _is_dataset(source) or hasattr(source, "shape"):
        raise InputError(
            f"problem.data: is a single {type(source).__name__}; {SPLITS}, or `(train, None)` to hold out 20%"
        )
    return {**section, "name": _factory("problem.data", source)} if callable(source) else value


def _reject_loader(value: Any) -> None:
    if _is_a(value, "torch.utils.data", "DataLoader"):
        written = f'"data": (train_loader.dataset, test_loader.dataset), "batch_size": {value.batch_size or 32}'
        raise InputError(f"problem.data: has a DataLoader, but each worker draws its own batches; write `{written}`")


def _splits(splits: Sequence[Any], section: Mapping[str, Any]) -> dict[str, Any]:
    """Return the `section` with the name of these splits, and with the keys that they imply."""
    for split in splits:
        _reject_loader(split)
    if any(hasattr(split, "__array__") for split in splits):
        written = '`"data": ((x_train, y_train), (x_test, y_test))`, or `((x, y), None)` to hold out 20%'
        raise InputError(f"problem.data: has arrays in place of the training and the test set; write {written}")
    if len(splits) not in (2, 3):
        raise InputError(
            f"problem.data: has {len(splits)} items; {SPLITS}, where `train` may be a list with one per worker"
        )
    train, *others = splits
    implied: dict[str, Any] = {"partition": "disjoint"}
    if len(splits) == 3:
        implied["validation"] = "own"
    if isinstance(train, list) and train and all(map(_is_dataset, train)):
        if "partition" in section:
            raise InputError("problem.data.partition: each worker already has its own Dataset; remove this key")
        if not all(hasattr(share, "__len__") for share in train):
            raise InputError("problem.data: the Dataset of each worker needs __len__ and __getitem__")
        implied["partition"] = {"name": "consecutive", "sizes": [len(share) for share in train]}
        train = sys.modules["torch.utils.data"].ConcatDataset(train)
    factory = partial(_unchanged, (train, *others))
    try:
        name = copied("problem.data", factory, "data")
    except InputError:  # such as an open file; stored work identifies data by their samples too
        name = named_reference(factory, "data")
    return {**implied, **section, "name": name}


def _loss(value: Any) -> Any:
    if not callable(value):
        return value
    is_from_torch = str(getattr(value, "__module__", "")).startswith("torch.")
    if inspect.isclass(value) and is_from_torch:
        raise InputError(f'problem.loss: is a class; write `"loss": nn.{value.__name__}()`')
    if _is_a(value, "torch.nn", "Module") and any(each.requires_grad for each in value.parameters()):
        raise InputError("problem.loss: has parameters, which would not be trained; move them into the model")
    if not is_from_torch:
        return _factory("problem.loss", value)
    nn = sys.modules["torch.nn"]
    built_in = {
        "cross_entropy": (nn.functional.cross_entropy, nn.CrossEntropyLoss),
        "mse": (nn.functional.mse_loss, nn.MSELoss),
    }
    for name, (function, cls) in built_in.items():
        if value is function or (type(value) is cls and vars(value) == vars(cls())):
            return name
    return copied("problem.loss", value)


def _optimizer(value: Any) -> Any:
    if not _is_a(value, "torch.optim", "Optimizer"):
        return value
    name = type(value).__name__.lower()
    rule = "optimizer: is a torch.optim object, but each worker needs its own"
    if name not in OPTIMIZERS:
        raise InputError(f"{rule}, and gossim has no {name}; write a section for one of {', '.join(OPTIMIZERS)}")
    group = value.param_groups[0]
    fields = OPTIMIZERS[name].model_fields
    section = {"name": name, "learning_rate": float(group["lr"])}
    omitted = ["further parameter groups"] if len(value.param_groups) > 1 else []
    for key, parameter in inspect.signature(type(value)).parameters.items():
        setting = group.get(key, parameter.default)
        renamed = {"epsilon" if key == "eps" else key: setting}
        if key == "betas":
            renamed = {"beta1": setting[0], "beta2": setting[1]}
        if renamed.keys() <= fields.keys():
            section |= {field: each for field, each in renamed.items() if each != fields[field].default}
        elif key not in ("params", "lr", "foreach", "fused") and setting != parameter.default:
            omitted.append(key)
    rest = f", which leaves out {', '.join(omitted)}; see `gossim list {name}`" if omitted else ""
    raise InputError(f'{rule}; write `"optimizer": {section}`{rest}')


CONVERSIONS: dict[str, Callable[[Any], Any]] = {
    "problem.model": _model,
    "problem.data": _data,
    "problem.loss": _loss,
    "optimizer": _optimizer,
}
"""The conversion for the value at the end of each path. It returns other values unchanged."""
