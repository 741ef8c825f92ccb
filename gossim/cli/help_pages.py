"""The layout of `--help`: commands and options in groups, and examples that are not wrapped.

A command or an option names its group with typer's `rich_help_panel`. typer would draw such groups only with rich,
which is slow to import. A command's docstring ends with a section `Examples:`.
"""

from __future__ import annotations

import inspect
from collections.abc import Mapping
from typing import Any

from typer.core import TyperCommand, TyperGroup

COMPARISONS = [
    ("run --controls", "Do my arms beat no communication and tuned synchronous SGD?"),
    ("tune", "Which of my arms wins with its best hyperparameters?"),
    ("map", "At which stragglers and link speeds does each family win?"),
    ("rank", "How does an algorithm do against others on fixed benchmarks?"),
    ("advise", "What should I run on the cluster that I have measured?"),
]

FIRST_STEP = [
    "`gossim COMMAND --help` shows the options and examples of a command.",
    "Start with: gossim run straggler",
]

_Rows = list[tuple[str, str]]


class MainHelp(TyperGroup):
    """The help of `gossim`: the commands by group, the question that each comparison answers, and the first step."""

    def format_options(self, ctx: Any, formatter: Any) -> None:
        groups: dict[str, _Rows] = {}
        for name, command in self.commands.items():
            summary = inspect.cleandoc(command.help or "").partition("\n\n")[0]
            groups.setdefault(_group_of(command, "Commands"), []).append((name, " ".join(summary.split())))
        width = max(map(len, self.commands))
        aligned = {title: [(name.ljust(width), text) for name, text in rows] for title, rows in groups.items()}
        _write_groups(formatter, aligned)
        _write_groups(formatter, {"Which comparison answers which question": COMPARISONS})
        _write_groups(formatter, _parameter_groups(self, ctx))

    def format_epilog(self, ctx: Any, formatter: Any) -> None:
        formatter.write_paragraph()
        for line in FIRST_STEP:
            formatter.write_text(line)


class CommandHelp(TyperCommand):
    """The help of one command: its description, its options by group, and its examples."""

    def __init__(self, *args: Any, help: str | None = None, **kwargs: Any):
        description, _, examples = inspect.cleandoc(help or "").partition("\n\nExamples:\n")
        super().__init__(*args, help=description, **kwargs)
        self.examples = inspect.cleandoc(f"\n{examples}").splitlines()

    def collect_usage_pieces(self, ctx: Any) -> list[str]:
        arguments = [param for param in self.get_params(ctx) if param.param_type_name == "argument"]
        return [*map(_argument_name, arguments), "[OPTIONS]"]

    def format_options(self, ctx: Any, formatter: Any) -> None:
        _write_groups(formatter, _parameter_groups(self, ctx))

    def format_epilog(self, ctx: Any, formatter: Any) -> None:
        with formatter.section("Examples"):
            for line in self.examples:
                formatter.write(f"  {line}\n")


def _parameter_groups(command: Any, context: Any) -> dict[str, _Rows]:
    """Return the help of a command's parameters by group. Arguments come first, and options without a group last."""
    groups: dict[str, _Rows] = {"Arguments": []}
    for param in command.get_params(context):
        record = param.get_help_record(context)
        if record is None:
            continue
        if param.param_type_name == "argument":
            groups["Arguments"].append((_argument_name(param), record[1]))
        else:
            groups.setdefault(_group_of(param, "Options"), []).append(record)
    others = groups.pop("Options", [])
    title = "Other options" if len(groups) > 1 else "Options"
    return {**groups, title: others}


def _group_of(item: Any, otherwise: str) -> str:
    return getattr(item, "rich_help_panel", None) or otherwise


def _argument_name(argument: Any) -> str:
    """Return the name of an argument as it is declared, in brackets if it is optional."""
    name = str(argument.metavar)
    return name if argument.required or name.startswith("[") else f"[{name}]"


def _write_groups(formatter: Any, groups: Mapping[str, _Rows]) -> None:
    for title, rows in groups.items():
        if rows:
            with formatter.section(title):
                formatter.write_dl(rows)
