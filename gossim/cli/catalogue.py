"""Tables of the names that a scenario can use, for `gossim list`."""

from __future__ import annotations

import inspect
import re
from collections.abc import Mapping
from pathlib import Path
from textwrap import fill, indent
from typing import Any, get_args

from pydantic import BaseModel
from rich import box
from rich.markup import escape
from rich.table import Table

from ..base.errors import InputError, RunError, did_you_mean
from ..base.files import yaml12
from ..base.files.shipped import named_scenarios, scenario_groups
from ..base.validation.describe import describe_key, key_meaning, keys, parameters, without_attributes
from ..scenario.hints import variant_hint


def catalogue(topic: str, workers: int = 16) -> Table:
    """Return a table of the names in `topic`, with their parameters, descriptions and references.

    For topologies, the table includes the spectral gap for `workers` workers.
    """
    if topic == "scenarios":
        return scenarios()
    if topic == "algorithms":
        return algorithms()
    table = Table(title=topic, title_justify="left", box=box.HORIZONTALS, pad_edge=False, show_lines=True)
    table.add_column("name", no_wrap=True)
    table.add_column("parameters", overflow="fold")
    table.add_column("description", overflow="fold")
    if topic == "topologies":
        table.add_column(f"spectral gap of W, {workers} workers", overflow="fold")
    if topic == "data":
        table.add_column("task type; outputs; sample shape; training samples", overflow="fold")
    for name, entry in _topic_entries(topic).items():
        extra_cells = {
            "topologies": lambda name=name: [_spectral_gap(name, workers)],
            "data": lambda name=name: [_data_summary(name)],
        }
        table.add_row(
            name, escape("\n".join(_parameters(entry))), _docstring_summary(entry), *extra_cells.get(topic, list)()
        )
    return table


def scenarios() -> Table:
    """Return a table of the scenarios that commands accept by name, by group, with a description of each."""
    caption = "`gossim run NAME` runs one, and `gossim new NAME` copies it"
    table = Table(box=None, show_header=False, pad_edge=False, caption=caption, caption_justify="left")
    table.add_column(no_wrap=True)
    table.add_column(overflow="fold")
    for heading, files in scenario_groups().items():
        table.add_row(f"[bold]{heading}[/]")
        for name, path in files.items():
            table.add_row(f"  {name}", escape(_scenario_description(path)))
        table.add_row()
    return table


def _scenario_description(path: Path) -> str:
    """Return the title of a scenario, or else the first clause of its opening comment."""
    text = path.read_text(encoding="utf-8")
    content = yaml12.read(text)
    description = content.get("title") or re.split("[:.\n]", text.removeprefix("# "))[0]
    return f"{description} (for `gossim sweep`)" if "sweep" in content else str(description)


def overview(topics: list[str]) -> Table:
    """Return a compact table of all names, grouped by topic."""
    from ..cluster.durations import DISTRIBUTIONS

    caption = "`gossim list TOPIC` adds details, and `gossim list NAME` explains one"
    table = Table(box=None, show_header=False, pad_edge=False, padding=(0, 1, 1, 0), caption=caption)
    for topic in topics:
        names = (
            [*DISTRIBUTIONS, "any continuous one of scipy.stats"] if topic == "distributions" else _topic_entries(topic)
        )
        table.add_row(f"[bold]{topic}[/]", ", ".join(names))
    table.add_row("[bold]keys of[/]", ", ".join(scenario_sections()))
    return table


def explain_name(name: str, topics: list[str]) -> str:
    """Return the description and parameters of every entry with this name. Raises InputError if there is no entry."""
    registries = {topic: _topic_entries(topic) for topic in topics}
    sections = [
        f"{name} ({topic})\n\n{indent(_full_description(entries[name]), '  ')}"
        for topic, entries in registries.items()
        if name in entries
    ]
    if name in scenario_sections():
        sections.append(f"{name} (keys)\n\n{indent(_section_description(scenario_sections()[name]), '  ')}")
    if not sections:
        hint = variant_hint(name) or did_you_mean(name, set(topics).union(scenario_sections(), *registries.values()))
        raise InputError(f"{name}: unknown topic or name{hint}")
    return "\n\n".join(sections)


def scenario_sections() -> dict[str, type[BaseModel]]:
    """Return the class of each section of a scenario that has fixed keys. `scenario` is the top level."""
    from ..cluster import device_trace, faults, prices, times_of
    from ..cluster.compute.compute_time import ComputeSettings
    from ..cluster.network.section import NetworkSettings
    from ..optimizers.base import OptimizerSettings
    from ..problems import ProblemSettings
    from ..scenario.shared import Shared
    from ..timing.settings import ProbeSettings, Target, Until

    return {
        "scenario": Shared,
        "until": Until,
        "target": Target,
        "problem": ProblemSettings,
        "optimizer": OptimizerSettings,
        "compute": ComputeSettings,
        "network": NetworkSettings,
        "probe": ProbeSettings,
        "restart": faults.Restart,
        "prices": prices.Prices,
        "trace": device_trace.Trace,
        "times_of": times_of.TimesOf,
    }


def _section_description(cls: type[BaseModel]) -> str:
    """Return the description of a section, followed by each key with its default and its meaning."""
    return f"{without_attributes(cls)}\n\n{_key_lines(cls)}"


def _key_lines(cls: type[BaseModel]) -> str:
    lines = []
    for key in keys(cls):
        lines.append(describe_key(cls, key))
        lines.append(indent(fill(key_meaning(cls, key), width=74, break_on_hyphens=False), "    "))
    return "\n".join(lines)


def _full_description(entry: Any) -> str:
    from ..algorithms import Algorithm

    if isinstance(entry, Path):
        return entry.read_text(encoding="utf-8").rstrip()
    if not isinstance(entry, type):
        return f"{_docstring_summary(entry)} See scipy.stats.\n\nParameters:\n  {_parameters(entry)[0]}"

    paragraphs = [without_attributes(entry)]
    if issubclass(entry, Algorithm) and entry.requirements():
        paragraphs.append(fill(f"Needs: {', '.join(entry.requirements())}.", width=78))
    paragraphs.append(f"Parameters:\n{indent(_key_lines(entry) or 'none', '  ')}")
    return "\n\n".join(paragraphs)


def algorithms() -> Table:
    """Return a table with one line per algorithm, by family."""
    from ..algorithms import NAMED_ALGORITHMS

    caption = (
        "`gossim list NAME` shows how to write one in a scenario, and when to use it. To write your own, "
        "copy one with `gossim new NAME`, and name it as `package.module:Class`"
    )
    table = Table(box=None, pad_edge=False, caption=caption, caption_justify="left")
    for column in ("name", "family", "waits for"):
        table.add_column(column, overflow="fold")
    for family, name in sorted((kind.family, name) for name, kind in NAMED_ALGORITHMS.items()):
        table.add_row(name, family, NAMED_ALGORITHMS[name].waits_for)
    return table


def _data_summary(name: str) -> str:
    """Describe a data set without loading it: task type, outputs, sample shape and sample count, one per line."""
    from ..problems import DATA
    from ..problems.data import DataFactory, DataSpec
    from ..problems.data._bytes import BytesSpec

    kind: type[DataSpec] = DATA.get(name, DataFactory)
    task = kind.model_fields.get("task")
    lines = [" or ".join(get_args(task.annotation)) if task else getattr(kind, "task", "classification")]
    classes = getattr(kind, "classes", None)
    samples = getattr(kind, "train_samples", None)
    if task is not None:
        return "\n".join([*lines, "given by the data" if name == "package.module:factory" else "given by the file"])
    lines.append(f"{classes} classes" if classes else "1 output")
    lines.append("(context,)" if issubclass(kind, BytesSpec) else f"{kind(name=name).shape}")
    return "\n".join(
        [*lines, f"{samples:,} samples" if isinstance(samples, int) else "sample count depends on the length"]
    )


def _topic_entries(topic: str) -> Mapping[str, Any]:
    """Return the entries of a topic by name: classes, SciPy distributions or scenario files."""
    from ..algorithms import NAMED_ALGORITHMS
    from ..algorithms._aggregation import AGGREGATES
    from ..algorithms._compression import COMPRESSIONS
    from ..cluster.byzantine import BYZANTINE
    from ..cluster.collectives.standard import COLLECTIVES
    from ..cluster.compute.stragglers import STRAGGLERS
    from ..cluster.durations import DISTRIBUTIONS
    from ..cluster.faults import FAULTS
    from ..cluster.scipy_distributions import continuous_distributions
    from ..cluster.topology import TOPOLOGIES
    from ..optimizers import OPTIMIZERS, SCHEDULES
    from ..problems import DATA, MODELS
    from ..problems.data import DataFactory
    from ..problems.models import Factory
    from ..problems.partition import PARTITIONS

    if topic == "distributions":  # scipy is slow to import
        return {**DISTRIBUTIONS, **dict(sorted(continuous_distributions().items()))}
    registries: dict[str, Mapping[str, Any]] = {
        "scenarios": named_scenarios(),
        "algorithms": NAMED_ALGORITHMS,
        "models": {**MODELS, "package.module:factory": Factory},
        "data": {**DATA, "package.module:factory": DataFactory},
        "partitions": PARTITIONS,
        "optimizers": OPTIMIZERS,
        "schedules": SCHEDULES,
        "stragglers": STRAGGLERS,
        "faults": FAULTS,
        "compressions": COMPRESSIONS,
        "aggregates": AGGREGATES,
        "byzantine": BYZANTINE,
        "collectives": COLLECTIVES,
        "topologies": TOPOLOGIES,
    }
    return registries[topic]


def _spectral_gap(name: str, workers: int) -> str:
    """Return the spectral gap for the topology's example parameters and seed 0, or why it cannot be computed."""
    from ..cluster.topology import TOPOLOGIES

    kind = TOPOLOGIES[name]
    if "file" in kind.model_fields:
        return "depends on the file"
    settings = kind.model_validate(kind.example)
    reason = settings.unfit(workers)
    if reason:
        return reason
    try:
        topology = settings.build(workers, seed=0)
        gap = f"{topology.spectral_gap():.3g}"
    except RunError as error:
        return str(error)
    if topology.spectrum_of != "W":
        gap += f", of {topology.spectrum_of}"
    return "\n".join([gap, *(f"{key}: {value}" for key, value in kind.example.items())])


def _parameters(entry: Any) -> list[str]:
    return parameters(entry) if isinstance(entry, type) else [", ".join(filter(None, [entry.shapes, "loc", "scale"]))]


def _docstring_summary(entry: Any) -> str:
    """Return the first paragraph of the docstring, followed by its `Source:` line, if any."""
    paragraph, *rest = (inspect.getdoc(entry) or "").split("\n\n")
    _, _, source = "\n\n".join(rest).partition("\nSource: ")
    source = source.partition("\n\nAttributes:")[0]
    parts = [paragraph, f"Source: {source}"] if source else [paragraph]
    return escape("\n".join(" ".join(text.split()) for text in parts))
