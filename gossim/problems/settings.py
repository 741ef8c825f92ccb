"""The `problem` section of a scenario."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Annotated, Any, Literal

import numpy as np
from pydantic import model_validator

from ..errors import InputError
from ..process.call_cache import call_cache
from ..schema.fields import AS_TUPLE, Count, Frozen, must, one_or_each
from ..schema.violations import MISSING, broken_at
from .data import AnyData, load_data, outputs_of, task_of, worker_indices
from .data._base import ReadSpec
from .data._targets import UNREAD, found_tasks
from .metrics import METRICS, METRICS_OF, AnyMetric, MaskedMetric, Measure, Metric, on_part, part_of
from .models import AnyModel
from .task import Task

if TYPE_CHECKING:
    from torch import nn

    from .losses import Loss

LOSS_OF: dict[Task, str] = {"classification": "cross_entropy", "regression": "mse", "tokens": "cross_entropy"}

LOSSES = ("train_loss", "test_loss")

OneOrEach: Any = one_or_each(Count)

LOSS_RULE = "cross_entropy, mse or package.module:function"


def _is_loss(name: str) -> bool:
    return name in LOSS_OF.values() or ":" in name


def _also_on(part: str, measures: dict[str, Measure]) -> dict[str, Measure]:
    return {on_part(part, column): measure for column, measure in measures.items()}


class Evaluate(Frozen):
    """The number of samples on which losses and metrics are measured; by default all.

    They are evenly spaced over each part, and the same at every probe.
    """

    train_samples: Count | None = None
    test_samples: Count | None = None
    validation_samples: Count | None = None


class ProblemSettings(Frozen):
    """The model, the data, and the loss.

    Attributes:
        model: The model to train.
        data: The data set, with its partition.
        batch_size: Samples per gradient: a number, or a list with one for each worker.
        sampling: `with_replacement`: draw minibatches from a worker's own samples. `shuffled`: take them in a random
            order, each once per epoch.
        weighting: `equal` minimises (1/M) Σ_m L^m, where L^m is the mean loss over worker m's own samples. `samples`
            minimises Σ_m (n_m/n) L^m, the mean over all samples.
        loss: `cross_entropy` for labels and tokens, `mse` for regression, or your own `package.module:function`, which
            maps outputs and targets to the loss of each sample. By default, that of the task.
        metrics: `accuracy`, `perplexity`, `rmse`, `r2`, or your own `package.module:function`. By default, those of the
            task.
        evaluate: The number of samples on which probes measure.
    """

    model: AnyModel
    data: AnyData | None = None
    batch_size: OneOrEach | None = None
    sampling: Literal["with_replacement", "shuffled"] = "with_replacement"
    evaluate: Evaluate = Evaluate()
    weighting: Literal["equal", "samples"] = "equal"
    loss: Annotated[str, must(LOSS_RULE, _is_loss)] | None = None
    metrics: Annotated[tuple[AnyMetric, ...], AS_TUPLE] | None = None

    @model_validator(mode="after")
    def _task_is_inferred(self) -> ProblemSettings:
        """Give your own data the task that their targets, and then model, loss and metrics, leave."""
        data = self.data
        if not isinstance(data, ReadSpec) or "task" not in type(data).model_fields or "task" in data.model_fields_set:
            return self
        found, keys = found_tasks(), str(sorted(data.model_dump(exclude_unset=True, exclude={"partition"}).items()))
        with suppress(InputError):  # the run says why
            found[keys] = data.tasks()
        possible, usual = found.get(keys, UNREAD)
        left = [task for task in possible if self._can_learn(task)] or possible[:1]
        if len(left) > 1 and usual not in left:
            rule = f"is required, because the targets are whole numbers that may be of {' or of '.join(left)}"
            raise broken_at(("data", "task"), None, rule, MISSING)
        return self.model_copy(update={"data": data.model_copy(update={"task": usual if usual in left else left[0]})})

    def _can_learn(self, task: Task) -> bool:
        known = [METRICS[metric.name] for metric in self.metrics or () if metric.name in METRICS]
        other_losses = set(LOSS_OF.values()) - {LOSS_OF[task]}
        return task in self.model.tasks and self.loss not in other_losses and all(task in each.tasks for each in known)

    @model_validator(mode="after")
    def _what_the_task_wants(self) -> ProblemSettings:
        if self.data is None:
            if self.loss is not None and not self.model.needs_data:
                raise broken_at(("loss",), self.loss, f"the model '{self.model.name}' has its own; leave it out")
            if self.metrics is not None and not self.model.needs_data:
                shown = [metric.name for metric in self.metrics]
                raise broken_at(("metrics",), shown, f"the model '{self.model.name}' has none; leave it out")
            return self
        task = task_of(self.data)
        what = {"classification": "a classification", "regression": "a regression", "tokens": "a sequence of tokens"}
        if task not in self.model.tasks:
            rule = f"'{self.model.name}' does not learn {what[task]}, which problem.data = {self.data.name} is"
            raise broken_at(("model", "name"), self.model.name, rule)
        if self.loss not in (None, LOSS_OF[task]) and ":" not in self.loss:
            rule = f"{what[task]} is learned by {LOSS_OF[task]}, or by a function of your own, package.module:function"
            raise broken_at(("loss",), self.loss, rule)
        for place, metric in enumerate(self.metrics or ()):
            if metric.name in METRICS and task not in METRICS[metric.name].tasks:
                suited = ", ".join(name for name, own in METRICS.items() if task in own.tasks)
                raise broken_at(("metrics", place), metric.name, f"is no metric of {what[task]}: {suited}")
            if metric.column in [other.column for other in (self.metrics or ())[:place]]:
                raise broken_at(("metrics", place), metric.name, f"there is another {metric.column} before it")
        if self.data.partition.groups is not None and self.data.name not in ("csv", "npz"):
            rule = f"is of csv and npz; problem.data = {self.data.name} has no columns of that kind"
            raise broken_at(("data", "partition"), "column", rule)
        if task != "classification" and self.data.partition.by_label:
            name = self.data.partition.name
            rule = f"shares out by labels of samples, and {what[task]} has none; use iid"
            raise broken_at(("data", "partition"), name, rule)
        return self

    def loss_function(self) -> Loss:
        """Return the loss as a function of tensors."""
        from .losses import loss_named

        assert self.data is not None
        return loss_named(self.loss or LOSS_OF[task_of(self.data)])

    @property
    def measured_metrics(self) -> tuple[Metric, ...]:
        """The metrics of the scenario, or, without any, those of the task."""
        if self.data is None:
            return ()
        task, loss = task_of(self.data), self.loss or ""
        metrics = tuple(Metric(name=name) for name in METRICS_OF[task]) if self.metrics is None else self.metrics
        if task != "tokens" or ":" not in loss:
            return metrics
        return tuple(MaskedMetric(name=each.name, loss=loss) if each.name in METRICS else each for each in metrics)

    @property
    def measures(self) -> dict[str, Measure]:
        """What is measured of the parameters, by column."""
        if self.data is None:
            return dict.fromkeys(self.model.measures, Measure("", "lower"))
        entropy = self.loss == "cross_entropy" or (self.loss is None and task_of(self.data) != "regression")
        losses = dict.fromkeys(LOSSES, Measure("nats" if entropy else "", "lower"))
        found = losses | {metric.column: metric.measure for metric in self.measured_metrics}
        return found | (_also_on("validation", found) if self.data.validates else {})

    @property
    def custom_measures(self) -> dict[str, Measure]:
        """What can be measured of a worker's own parameters, by column."""
        return self.measures | (_also_on("share", self.measures) if self.data else {})

    def taken_of(self, measure: str) -> dict[str, Any]:
        """Return what a measure is taken of: the data set, and the function if it is a loss; without data, the model.

        Only measures of the same thing can be compared.
        """
        what = self.data or self.model
        learning = {"partition", "standardize", "context", "directory", "gradient_noise"} & {*type(what).model_fields}
        taken = what.model_dump(mode="json", exclude=learning)
        if part_of(measure) != "validation":
            taken.pop("validation", None)
        if self.data is None or on_part("test", measure) != "test_loss":
            return taken
        return {"loss": self.loss or LOSS_OF[task_of(self.data)], **taken}

    @model_validator(mode="after")
    def _data_where_needed(self) -> ProblemSettings:
        name = self.model.name
        if not self.model.needs_data and self.data is not None:
            raise broken_at(("data",), self.data.model_dump(), f"the model '{name}' has none; leave it out")
        for key in ("data", "batch_size"):
            if self.model.needs_data and getattr(self, key) is None:
                raise broken_at((key,), None, f"is required by the model '{name}'", MISSING)
        if self.data is None and self.sampling != "with_replacement":
            raise broken_at(("sampling",), self.sampling, f"the model '{name}' has no samples; leave it out")
        if self.data is None and self.evaluate != Evaluate():
            raise broken_at(
                ("evaluate",), self.evaluate.model_dump(), f"the model '{name}' has no samples; leave it out"
            )
        if (count := self.evaluate.validation_samples) and self.data and self.data.validation is None:
            raise broken_at(("evaluate", "validation_samples"), count, "needs problem.data.validation")
        if self.weighting == "samples" and self.data is None:
            raise broken_at(("weighting",), "samples", f"the model '{name}' has no samples to count; use equal")
        return self

    def batch_sizes(self, workers: int) -> list[int]:
        """Return the number of samples per gradient for each worker; 1 if the problem has no batches."""
        return list(self.batch_size) if isinstance(self.batch_size, tuple) else [self.batch_size or 1] * workers

    def sample_counts(self, workers: int, seed: int) -> list[int]:
        """Return n_m, the number of each worker's own samples. A sample that belongs to two workers counts for both."""
        assert self.data is not None
        return [len(own) for own in worker_indices(self.data, workers, seed)]

    def class_counts(self, workers: int, seed: int) -> list[dict[str, int]]:
        """Return the rows of the table `class_counts`; none if all workers have all samples."""
        if self.data is None or self.data.partition.name == "iid" or task_of(self.data) != "classification":
            return []
        labels = load_data(self.data).train_y
        return [
            {"worker": worker, "label": label, "samples": count}
            for worker, own in enumerate(worker_indices(self.data, workers, seed))
            for label, count in zip(*np.unique(labels[own], return_counts=True), strict=True)
        ]

    def parameters(self) -> int | None:
        """Return the number of the model's parameters, or None if it is not known without building the model."""
        if self.data is None:
            return self.model.parameters((), 0)
        return self.model.parameters(self.data.shape, outputs_of(self.data))

    def require_samples(self) -> None:
        """Raise InputError unless the model accepts samples of the data's shape."""
        if self.data is None:
            return
        unfit = self.model.unfit(self.data.shape, task_of(self.data))
        if unfit:
            raise InputError(f"problem.model = {self.model.name}: {unfit}")

    def built(self, seed: int = 0) -> nn.Module:
        """Build the model with the initial weights of a seed."""
        from .gradients.network_problem import initial_network

        assert self.data is not None
        data = self.data
        return initial_network(
            self.model, data.shape, outputs_of(data), seed, lambda: load_data(data).train_x.dtype.kind in "iu"
        )

    def gradient_flops(self, samples: int) -> int:
        """Return the operations that torch counts in a gradient. Raises InputError if it cannot."""
        import torch

        from .samples import Samples
        from .work import count_flops

        assert self.data is not None
        if (key := ("flops", self.model, self.data)) not in call_cache():
            self.require_samples()
            data = Samples(load_data(self.data), self.data.crop, torch.float32, torch.device("cpu"))
            counted = [count_flops(self.built(), self.loss_function(), data, count) for count in (2, 3)]
        else:
            counted = call_cache()[key]
        two, three = call_cache()[key] = counted
        return two + (samples - 2) * (three - two)

    def tensor_sizes(self) -> list[int]:
        """Build the model and return the size of each tensor that it learns, in the order of their definition."""
        return [p.numel() for p in self.built().parameters() if p.requires_grad]

    def tensor_shapes(self) -> tuple[tuple[int, ...], ...]:
        """Build the model and return the shape of each tensor that it learns, in the order of their definition."""
        return tuple(tuple(p.shape) for p in self.built().parameters() if p.requires_grad)

    def class_names(self) -> list[str]:
        """Return what your own data call each class; empty if that is its number."""
        return list(load_data(self.data).class_names) if isinstance(self.data, ReadSpec) else []

    def built_parameters(self) -> int:
        """Build the model and return its number of parameters."""
        return sum(self.tensor_sizes())
