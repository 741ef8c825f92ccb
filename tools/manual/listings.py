"""Generate the tables of the reference, and insert the commands' help into the site.

Run this file to write the pages on keys, worker methods, figures, columns, limits and packages again.
"""

import ast
import inspect
import re
from collections import Counter
from collections.abc import Callable, Collection
from pathlib import Path

from pydantic import BaseModel
from typer.testing import CliRunner

from gossim.algorithms import Group, Message, Server, Worker
from gossim.base import limits
from gossim.base.validation.describe import (
    derived_default,
    described_field,
    docstring_entries,
    format_value,
    key_meaning,
    keys,
    meanings,
)
from gossim.cli.catalogue import scenario_sections
from gossim.cli.main import app
from gossim.plots import FIGURES, SHARES_FIGURE, WEIGHT_FIGURES
from gossim.plots.shares import draw_shares
from gossim.tables import columns

ROOT = Path(__file__).resolve().parents[2]
API = ROOT / "docs" / "reference" / "api"
MIN_SHARING = 3
HELP = "<!-- the help of each command -->"

KEYS_INTRODUCTION = """\
This page lists the keys of each section of a scenario. For examples, see [Scenarios](../scenario.md). A command such as
`gossim list probe` prints the keys of one section, together with their allowed ranges. [Terms](../commands.md#terms)
defines words such as **arm** and **probe**.

Algorithms, models and other components have their own keys, which are listed on these pages:

- [Algorithms](algorithms.md)
- [Models and data](problems.md)
- [Optimizers and schedules](optimizers.md)
- [Times, stragglers and faults](times.md)
- [Links and collectives](network.md)
- [Topologies](topologies.md)
"""

METHODS_INTRODUCTION = """\
This page describes each call that an algorithm can make. For an overview, start with
[the page on worker methods](../worker_methods.md). The descriptions use these terms:

- A **node** is a worker or the parameter server. Messages wait in a node's **mailbox** until the node takes them.
- A **vector** has one element per parameter of the model. A **scalar** is a single value that is computed from vectors,
  such as a norm. Both are computed lazily, unlike an ordinary Python **number**.
- An **event** is a SimPy event, for which a worker waits with `yield`.
- A round of an all-reduce **closes** when it stops accepting contributions.
- W is the mixing matrix, α is a worker's mixing weight, and Q(v) is the compressed form of a vector v.
- A **timing-only run** simulates the cluster without computing gradients. A **real run** uses real processes.
"""

COLUMNS_INTRODUCTION = """\
Below, x_m is the parameter vector of worker m, and mean(x) is the mean of these vectors. Distances have the same unit
as the parameters. A **node** is a worker or a parameter server. With M workers, the server has the index M. A worker is
**active** unless it is down, recovering, faulty, or left out of the current round by a server.

Every table begins with `arm` and `seed`. These columns are shared:
"""

LIMITS_INTRODUCTION = """\
gossim rejects input that exceeds one of these limits. The error message names the limit.
"""


def table(headings: list[str], rows: list[list[str]]) -> str:
    lines = [headings, ["---"] * len(headings), *rows]
    return "".join(f"| {' | '.join(cells)} |\n" for cells in lines)


def description(thing: object) -> str:
    """Return a docstring up to its first section."""
    return re.split(r"\n(?:Args|Attributes|Returns|Raises|Evidence):", inspect.getdoc(thing) or "")[0].strip()


def one_line(text: str) -> str:
    return " ".join(text.split()).replace("|", r"\|")


def key_default(cls: type[BaseModel], key: str) -> str:
    field = described_field(cls, key)
    if derived := derived_default(cls, key):
        return derived
    if field.is_required():
        return "required"
    return f"`{one_line(format_value(getattr(field.default, 'name', field.default)))}`"


def key_table(cls: type[BaseModel], shared: Collection[str] = ()) -> str:
    """Return the description of a section, followed by its keys. The `shared` keys have only their defaults."""
    parts = [description(cls)]
    own = [key for key in keys(cls) if key not in shared]
    if rows := [[f"`{key}`", key_default(cls, key), one_line(key_meaning(cls, key))] for key in own]:
        parts.append(table(["key", "default", "meaning"], rows).rstrip())
    if shared:
        parts.append("Shared keys: " + ", ".join(f"`{key}` ({key_default(cls, key)})" for key in shared) + ".")
    return "\n\n".join(parts) + "\n"


def key_tables() -> str:
    sections = [f"## {name}\n\n{key_table(cls)}" for name, cls in scenario_sections().items()]
    return "\n".join([KEYS_INTRODUCTION, *sections])


def method_section(name: str, method: Callable) -> str:
    """Return the signature of a method, its description, a table of its arguments, and what it returns."""
    docstring = inspect.getdoc(method) or ""
    _, *parameters = inspect.signature(method).parameters.values()
    signature = inspect.Signature([parameter.replace(annotation=parameter.empty) for parameter in parameters])
    parts = [f"### {name}", f"`{name}{signature}`", description(method)]
    if arguments := docstring_entries(docstring, "Args"):
        rows = [[f"`{argument}`", one_line(text)] for argument, text in arguments.items()]
        parts.append(table(["argument", "meaning"], rows).rstrip())
    if returns := docstring.partition("\nReturns:\n")[2].partition("\n\n")[0]:
        parts.append(f"Returns: {one_line(returns)}")
    return "\n\n".join(parts) + "\n"


def member_tables(variable: str, cls: type, names: list[str]) -> str:
    """Return a table of the attributes among `names`, and a section for each method."""
    rows = []
    sections = []
    for name in names:
        member = getattr(cls, name, None)
        if inspect.isfunction(member):
            sections.append(method_section(f"{variable}.{name}", member))
        else:
            text = meanings(cls).get(name) or (description(member) if member else "")
            rows.append([f"`{variable}.{name}`", one_line(text)])
    if rows:
        sections.insert(0, table(["attribute", "meaning"], rows))
    return "\n".join([f"## {cls.__name__}\n", *sections])


def members_named(variable: str, page: str) -> list[str]:
    """Return the members of a variable that a page names, each once."""
    return list(dict.fromkeys(re.findall(rf"`{variable}\.(\w+)", page)))


def methods_page() -> str:
    return (API.parent / "worker_methods.md").read_text(encoding="utf-8")


def method_tables() -> str:
    """Describe the public members, which are those that the page on worker methods names."""
    sections = [METHODS_INTRODUCTION]
    for variable, cls in {"w": Worker, "group": Group, "server": Server}.items():
        sections.append(member_tables(variable, cls, members_named(variable, methods_page())))
    fields = ["vectors", "sender", "note", "alpha", "round", "version"]
    sections.append(member_tables("message", Message, fields))
    return "\n".join(sections)


def figure_table() -> str:
    rows = []
    for name, draw in {**FIGURES, **WEIGHT_FIGURES, SHARES_FIGURE: draw_shares}.items():
        summary = description(draw).partition("\n\n")[0]
        rows.append([f"`{name}`", one_line(re.sub("^(Draw|Plot) ", "", summary))])
    return table(["figure", "shows"], rows)


def column_table(fields: list[columns.Column]) -> str:
    return table(["column", "unit", "meaning"], [[f"`{field.name}`", field.unit, field.meaning] for field in fields])


def column_tables() -> str:
    """Describe the columns of each table. Those that several tables share are described once, at the top."""
    tables = {**columns.TABLES, **columns.DERIVED}
    counts = Counter(field for fields in tables.values() for field in fields)
    shared = [field for field, count in counts.items() if count >= MIN_SHARING]

    sections = [column_table(shared)]
    for name, fields in tables.items():
        parts = [f"## {name}\n"]
        if further := [f"`{field.name}`" for field in fields[2:] if field in shared]:
            parts.append(f"Shared: {', '.join(further)}.\n")
        parts.append(column_table([field for field in fields if field not in shared]))
        sections.append("\n".join(parts))
    return "\n".join(sections)


def limit_table() -> str:
    found = [limit for limit in vars(limits).values() if isinstance(limit, limits.Limit)]
    return table(
        ["what is limited", "maximum"], [[limit.subject, f"{limit.maximum:,} {limit.unit}"] for limit in found]
    )


def package_table() -> str:
    rows = []
    for package in sorted(file.parent for file in ROOT.glob("gossim/*/**/__init__.py")):
        docstring = ast.get_docstring(ast.parse((package / "__init__.py").read_text(encoding="utf-8"))) or ""
        summary = " ".join(docstring.partition("\n\n")[0].split())
        rows.append([f"`{package.relative_to(ROOT / 'gossim').as_posix()}/`", summary])
    return table(["in `gossim/`", "content"], rows)


def pages() -> dict[Path, str]:
    """Return the text of each generated page."""
    note = "<!-- written by tools/manual/listings.py -->"
    return {
        API / "keys.md": f"# Keys of a scenario\n\n{note}\n\n{key_tables()}",
        API / "methods.md": f"# Arguments of worker methods\n\n{note}\n\n{method_tables()}",
        API / "figures.md": f"# Figures\n\n{note}\n\n{figure_table()}",
        API / "columns.md": f"# Columns of the tables\n\n{note}\n\n{COLUMNS_INTRODUCTION}\n{column_tables()}",
        API / "limits.md": f"# Size limits\n\n{note}\n\n{LIMITS_INTRODUCTION}\n{limit_table()}",
        API / "packages.md": f"# Packages\n\n{note}\n\n{package_table()}",
    }


def help_section(name: str) -> str:
    result = CliRunner().invoke(app, [name, "--help"], prog_name="gossim", catch_exceptions=False)
    return f"## {name}\n\n``` {{.text .output}}\n{result.output}```\n"


def on_page_markdown(markdown: str, **_: object) -> str:
    if HELP not in markdown:
        return markdown
    return markdown.replace(HELP, "\n".join(help_section(str(command.name)) for command in app.registered_commands))


if __name__ == "__main__":
    for path, text in pages().items():
        path.write_text(text, encoding="utf-8")
