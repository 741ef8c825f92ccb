"""The tables of a run: every column with its type, unit and meaning."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from ..problems.metrics import COLUMN


class Column(NamedTuple):
    """A column of a table. `dtype` is its type in pandas; in Parquet, missing values are null."""

    name: str
    dtype: str
    unit: str
    meaning: str


_ARM = Column("arm", "str", "", "the arm of the scenario")
_SEED = Column("seed", "int64", "", "the seed; arms with the same seed use the same random numbers")
_TIME = Column("time_s", "float64", "s", "simulated time")

PROBES = (
    _ARM,
    _SEED,
    _TIME,
    Column("gradient_steps", "int64", "steps", "gradient steps taken so far, all workers together"),
    Column(
        "bytes_sent",
        "int64",
        "bytes",
        "parameters sent so far, all workers together; headers are not counted",
    ),
    Column(
        "bytes_carried",
        "Int64",
        "bytes",
        "the part of bytes_sent that has arrived; that of a collective counts at its end",
    ),
    Column("messages_sent", "int64", "messages", "messages with parameters sent so far"),
    Column(
        "consensus_distance",
        "float64",
        "parameters",
        "mean of the Euclidean norm of x_m - mean(x); both means are over the workers that are not down",
    ),
    Column("consensus_max", "float64", "parameters", "the largest of these norms"),
    Column(
        "alpha_sum",
        "float64",
        "",
        "sum of the weights alpha, including weight in flight; alpha_sum + alpha_lost = 1; empty without weights",
    ),
    Column("alpha_in_flight", "float64", "", "the part of alpha_sum in messages that are not merged yet"),
    Column("alpha_lost", "float64", "", "weight lost with messages and crashed workers"),
    Column(
        "train_loss",
        "float64",
        "nats",
        "loss of mean(x), or of a server's parameters, on the training set: the mean cross-entropy; for regression, "
        "the mean squared error in the target's unit squared; or the problem's own loss",
    ),
    Column("test_loss", "float64", "nats", "the same on the test set"),
    Column(
        "test_accuracy", "float64", "", "share of the test set that mean(x) classifies correctly; empty if not measured"
    ),
)

WORKERS = (
    _ARM,
    _SEED,
    _TIME,
    Column("worker", "int64", "", "number of the worker, from 0"),
    Column("steps", "int64", "steps", "gradient steps that this worker has taken"),
    Column("alpha", "float64", "", "weight of this worker; empty without weights"),
    Column(
        "distance",
        "float64",
        "parameters",
        "Euclidean norm of x_m - mean(x); empty while the worker is down or recovering",
    ),
    Column("busy_s", "float64", "s", "time spent computing gradients so far"),
    Column("waiting_s", "float64", "s", "all other time so far, including time down: busy_s + waiting_s = time_s"),
)

TIMELINE = (
    _ARM,
    _SEED,
    Column("worker", "int64", "", "number of the worker, from 0; the sender of a message"),
    Column(
        "activity", "str", "", "computing, waiting, sending (a collective), down, or message (from sending to arrival)"
    ),
    Column("start_s", "float64", "s", "simulated time at which it began"),
    Column("end_s", "float64", "s", "simulated time at which it ended"),
    Column(
        "receiver",
        "Int64",
        "",
        "the receiver of a message (a server is the node after the last worker); empty for a bucket of an all-reduce",
    ),
    Column("size_bytes", "Int64", "bytes", "size of the message"),
    Column("alpha", "float64", "", "weight in the message; empty without weights"),
)

EXCHANGES = (
    _ARM,
    _SEED,
    Column("sender", "int64", "", "number of the worker, or of the server, the node after the last worker"),
    Column("receiver", "Int64", "", "the same; empty if there were too many pairs to distinguish"),
    Column(
        "messages",
        "int64",
        "messages",
        "messages with parameters, each resend included; without collectives that are formulas, and without the x that "
        "allreduce gives a worker that recovers",
    ),
    Column("size_bytes", "int64", "bytes", "bytes in these messages"),
    Column("bytes_carried", "Int64", "bytes", "the part of size_bytes that has arrived"),
    Column(
        "utilisation",
        "float64",
        "",
        "bytes_carried divided by what the slower end of this link can carry during the run; above 1 only with "
        "`sharing: none`; empty without a limit, or if pairs are not distinguished",
    ),
    Column("merged", "int64", "messages", "messages that were merged, or applied by a server"),
    Column(
        "staleness_steps",
        "float64",
        "steps",
        "mean number of gradient steps, all workers together, between sending and merging; empty if none was merged",
    ),
    Column("staleness_s", "float64", "s", "the same in simulated time"),
)

ACTIVITIES = (
    _ARM,
    _SEED,
    Column("worker", "int64", "", "number of the worker, from 0"),
    Column("computing_s", "float64", "s", "time spent computing gradients, over the whole run"),
    Column("waiting_s", "float64", "s", "time spent waiting for others"),
    Column("sending_s", "float64", "s", "time spent in collectives"),
    Column("down_s", "float64", "s", "time spent down"),
    Column(
        "up_utilisation",
        "float64",
        "",
        "bytes that it sent and that arrived, collectives included, divided by what it can send during the run; "
        "empty without a limit",
    ),
    Column(
        "down_utilisation",
        "float64",
        "",
        "the same for what it received; also empty if pairs are not distinguished",
    ),
)

GAPS = (
    _ARM,
    _SEED,
    _TIME,
    Column("worker", "int64", "", "number of the worker, from 0; only those that take part"),
    Column(
        "gradient_gap",
        "float64",
        "nats per parameter",
        "Euclidean norm of grad L_m(x_m) - grad L_m(mean(x)), both on the worker's next minibatch",
    ),
    Column("gradient_norm", "float64", "nats per parameter", "Euclidean norm of grad L_m(mean(x)) on that minibatch"),
    Column("ratio", "float64", "", "gradient_gap / gradient_norm; empty where the latter is 0"),
)

LAYERS = (
    _ARM,
    _SEED,
    _TIME,
    Column("layer", "str", "", "the model's name of a parameter tensor; x if there is only one vector"),
    Column(
        "consensus_distance",
        "float64",
        "parameters",
        "mean of the Euclidean norm of this tensor's part of x_m - mean(x) over workers that are not down",
    ),
)

OWN_MODELS = (
    _ARM,
    _SEED,
    _TIME,
    Column("worker", "int64", "", "number of the worker, from 0; only those that are scored and take part"),
    Column("train_loss", "float64", "nats", "loss of x_m on the training samples of all workers"),
    Column("test_loss", "float64", "nats", "the same on the test set"),
    Column("test_accuracy", "float64", "", "share of the test set that x_m classifies correctly"),
)

CLASS_COUNTS = (
    _ARM,
    _SEED,
    Column("worker", "int64", "", "number of the worker, from 0"),
    Column("label", "int64", "", "number of the class, from 0"),
    Column("samples", "int64", "samples", "training samples of this class that the worker has; no row if none"),
)

TIMES = (
    _ARM,
    _SEED,
    Column("activity", "str", "", "`gradient`, `message` or `allreduce`"),
    Column("worker", "int64", "", "the one that computed or sent; of an all-reduce, its first member"),
    Column("receiver", "Int64", "", "of a message"),
    Column("members", "int64", "", "number of processes that took part"),
    Column("size_bytes", "Int64", "bytes", "of the message, or of the vector that was averaged"),
    Column("start_s", "float64", "s", "real time at which it began, in the last of its members"),
    Column("duration_s", "float64", "s", "as the processes measured it, without the controller"),
)

TABLES = {
    "probes": PROBES,
    "workers": WORKERS,
    "timeline": TIMELINE,
    "exchanges": EXCHANGES,
    "activities": ACTIVITIES,
    "gaps": GAPS,
    "layers": LAYERS,
    "own_models": OWN_MODELS,
    "class_counts": CLASS_COUNTS,
    "times": TIMES,
}
"""The tables of a run directory, each a Parquet file of that name. `timeline` holds the start of the first seed;
`gaps` and `layers` are empty unless the scenario asks for them."""

ACCOUNTS = ("cost", "energy_kwh", "goodput")
"""Further columns of `probes` that need no gradients."""

OPTIONAL = ("own_models", "class_counts", "times")
"""The tables that have no file unless the scenario has a use for them."""

SCORED = ("probes", "own_models")
"""The tables with further columns, after the others, for the losses and metrics that only some runs have."""


def columns_of(name: str, present: Iterable[str]) -> tuple[Column, ...]:
    """Return the columns that every run has in this table, and those of `present` that are metrics."""
    columns = TABLES[name]
    if name not in SCORED:
        return columns
    known = {column.name for column in columns}
    metrics = dict.fromkeys(
        label for label in present if label not in known and (COLUMN.fullmatch(label) or label in ACCOUNTS)
    )
    return (*columns, *(Column(label, "float64", "", "a further loss or metric") for label in metrics))


LATER = {
    "probes": {"bytes_carried"},
    "timeline": {"receiver", "size_bytes", "alpha"},
    **{name: {c.name for c in TABLES[name]} for name in ("exchanges", "activities", "gaps", "layers", *OPTIONAL)},
}
"""Columns that runs of earlier versions do not have. They are read as empty."""

GRADIENT_WEIGHTS = (
    _ARM,
    _SEED,
    Column("worker", "int64", "", "number of the worker, from 0"),
    Column("step", "int64", "", "tau, the number of this gradient at its worker, from 0"),
    Column("time_s", "float64", "s", "simulated time at which the worker read the parameters for it"),
    Column("used_s", "float64", "s", "simulated time at which it first changed parameters; empty if it never did"),
    Column("eta_a", "float64", "", "minus the coefficient of this gradient in the final model"),
    Column("a", "float64", "", "eta_a divided by the learning rate at tau and used_s; empty if that is 0"),
)

GRADIENT_WEIGHT_SUMS = (
    _ARM,
    _SEED,
    Column("step", "int64", "", "tau"),
    Column("workers", "int64", "", "number of workers whose tau-th gradient was used"),
    Column("eta_a_sum", "float64", "", "sum over workers of eta_a"),
    Column("a_sum", "float64", "", "sum over workers of a"),
)

DERIVED = {"gradient_weights": GRADIENT_WEIGHTS, "gradient_weight_sums": GRADIENT_WEIGHT_SUMS}
"""Tables that are not stored with a run, but computed on demand."""
