"""The names that a scenario can use, as tables for the terminal."""

from __future__ import annotations

import inspect
from collections.abc import Mapping
from pathlib import Path
from textwrap import indent
from typing import Any, get_args

from rich import box
from rich.markup import escape
from rich.table import Table

from ..errors import InputError, RunError, nearest
from ..files import yaml12
from ..files.shipped import shipped_scenarios
from ..schema.describe import parameters


def catalogue(topic: str, workers: int = 16) -> Table:
    """Return the names that a scenario can use for `topic`, each with its parameters, a short description and its
    source.

    For topologies, this includes the spectral gap for `workers` workers.
    """
    shown = Table(title=topic, title_justify="left", box=box.HORIZONTALS, pad_edge=False, show_lines=True)
    if topic == "algorithms":
        shown.caption = "or a class of your own, `package.module:Class`: see docs/write_your_own_algorithm.md"
    shown.add_column("name", no_wrap=True)
    if topic == "scenarios":
        shown.add_column("what it shows", overflow="fold")
        shown.show_lines, shown.caption = False, "`gossim run NAME` runs one, and `gossim new NAME` copies it"
        for name, path in shipped_scenarios().items():
            shown.add_row(name, escape(yaml12.read(path.read_text(encoding="utf-8"))["title"]))
        return shown
    shown.add_column("parameters", overflow="fold")
    shown.add_column("what it is", overflow="fold")
    if topic == "topologies":
        shown.add_column(f"spectral gap of W, {workers} workers", overflow="fold")
    if topic == "data":
        shown.add_column("task; outputs; shape of a sample; training samples", overflow="fold")
    for name, thing in _things(topic).items():
        more = {
            "topologies": lambda name=name: [_spectral_gap(name, workers)],
            "data": lambda name=name: [_task(name)],
        }
        shown.add_row(name, escape("\n".join(_parameters(thing))), _first_line(thing), *more.get(topic, list)())
    return shown


def overview(topics: list[str]) -> Table:
    """Return all names by topic, on one page."""
    from ..cluster.durations import DISTRIBUTIONS

    caption = "`gossim list TOPIC` adds the parameters, and `gossim list NAME` explains one"
    shown = Table(box=None, show_header=False, pad_edge=False, padding=(0, 1, 1, 0), caption=caption)
    for topic in topics:
        names = (
            [*DISTRIBUTIONS, "and the continuous ones of scipy.stats"] if topic == "distributions" else _things(topic)
        )
        shown.add_row(f"[bold]{topic}[/]", ", ".join(names))
    return shown


def explain_name(name: str, topics: list[str]) -> str:
    """Return the description and parameters of everything that has this name. Raises InputError if nothing has."""
    things = {topic: _things(topic) for topic in topics}
    found = [f"{name} ({topic})\n\n{indent(_text(each[name]), '  ')}" for topic, each in things.items() if name in each]
    if not found:
        raise InputError(f"{name}: unknown topic or name{nearest(name, set(topics).union(*things.values()))}")
    return "\n\n".join(found)


def _text(thing: Any) -> str:
    if isinstance(thing, Path):
        return thing.read_text(encoding="utf-8").rstrip()
    meaning = inspect.getdoc(thing) if isinstance(thing, type) else f"{_first_line(thing)} See scipy.stats."
    return "\n  ".join([f"{meaning}\n\nParameters:", *(_parameters(thing) or ["none"])])


def needs() -> Table:
    """Return every algorithm by family, with the workers that it waits for and what it needs of a cluster."""
    from ..algorithms import ALGORITHMS

    shown = Table(title="what algorithms need", title_justify="left", box=box.HORIZONTALS, pad_edge=False)
    for column in ("family", "name", "waits for", "needs"):
        shown.add_column(column, overflow="fold")
    before = None
    for kind, name in sorted((kind.family, name) for name, kind in ALGORITHMS.items()):
        if before not in (None, kind):
            shown.add_section()
        of = ALGORITHMS[name]
        shown.add_row("" if kind == before else kind, name, of.waits_for, ", ".join(of.requirements()))
        before = kind
    return shown


def _task(name: str) -> str:
    """Return the task of a data set, as far as it is known without reading the data, in one line per task."""
    from ..problems import DATA
    from ..problems.data import DataFactory, DataSpec
    from ..problems.data._bytes import BytesSpec

    kind: type[DataSpec] = DATA.get(name, DataFactory)
    task = kind.model_fields.get("task")
    own = [" or ".join(get_args(task.annotation)) if task else getattr(kind, "task", "classification")]
    classes, samples = getattr(kind, "classes", None), getattr(kind, "train_samples", None)
    if task is not None:
        return "\n".join([*own, "given by the data" if name == "package.module:factory" else "as the file has it"])
    own.append(f"{classes} classes" if classes else "1 number")
    own.append("(context,)" if issubclass(kind, BytesSpec) else f"{kind(name=name).shape}")
    return "\n".join([*own, f"{samples:,} samples" if isinstance(samples, int) else "samples depending on its length"])


def _things(topic: str) -> Mapping[str, Any]:
    """Return the classes, scipy's distributions or the files of a topic, by name."""
    from ..algorithms import ALGORITHMS
    from ..algorithms._compression import COMPRESSIONS
    from ..cluster.collectives import COLLECTIVES
    from ..cluster.durations import DISTRIBUTIONS
    from ..cluster.scipy_distributions import continuous_distributions
    from ..cluster.topology import TOPOLOGIES
    from ..optimizers import OPTIMIZERS, SCHEDULES
    from ..problems import DATA, MODELS
    from ..problems.data import DataFactory
    from ..problems.models import Factory
    from ..problems.partition import PARTITIONS

    if topic == "distributions":  # scipy is slow to import
        return {**DISTRIBUTIONS, **dict(sorted(continuous_distributions().items()))}
    things: dict[str, Mapping[str, Any]] = {
        "scenarios": shipped_scenarios(),
        "algorithms": ALGORITHMS,
        "models": {**MODELS, "package.module:factory": Factory},
        "data": {**DATA, "package.module:factory": DataFactory},
        "partitions": PARTITIONS,
        "optimizers": OPTIMIZERS,
        "schedules": SCHEDULES,
        "compressions": COMPRESSIONS,
        "collectives": COLLECTIVES,
        "topologies": TOPOLOGIES,
    }
    return things[topic]


def _spectral_gap(name: str, workers: int) -> str:
    """Return the spectral gap with the kind's example parameters and seed 0, or the reason why it is missing."""
    from ..cluster.topology import TOPOLOGIES

    kind = TOPOLOGIES[name]
    if any(field.is_required() and key not in kind.example for key, field in kind.model_fields.items()):
        return "depends on the file"
    settings = kind.model_validate(kind.example)
    unfit = settings.unfit(workers)
    if unfit:
        return unfit
    try:
        topology = settings.build(workers, seed=0)
        gap = f"{topology.spectral_gap():.3g}"
    except RunError as error:
        return str(error)
    if topology.spectrum_of != "W":
        gap += f", that of {topology.spectrum_of}"
    return "\n".join([gap, *(f"{key}: {value}" for key, value in kind.example.items())])


def _parameters(thing: Any) -> list[str]:
    return parameters(thing) if isinstance(thing, type) else [", ".join(filter(None, [thing.shapes, "loc", "scale"]))]


def _first_line(thing: Any) -> str:
    """Return the first paragraph of the docstring, and its source."""
    paragraph, *more = (inspect.getdoc(thing) or "").split("\n\n")
    _, _, source = "\n\n".join(more).partition("\nSource: ")
    told = [paragraph, f"Source: {source}"] if source else [paragraph]
    return escape("\n".join(" ".join(text.split()) for text in told))
