"""Generate the reference pages on columns, limits and packages, and insert the commands' help into the site.

Run this file to write the three pages again.
"""

import ast
from pathlib import Path

from typer.testing import CliRunner

from gossim import columns, limits
from gossim.cli.main import app

ROOT = Path(__file__).resolve().parents[2]
API = ROOT / "docs" / "reference" / "api"
HELP = "<!-- the help of each command -->"


def table(headings: list[str], rows: list[list[str]]) -> str:
    lines = [headings, ["---"] * len(headings), *rows]
    return "".join(f"| {' | '.join(cells)} |\n" for cells in lines)


def column_tables() -> str:
    sections = []
    for name, fields in {**columns.TABLES, **columns.DERIVED}.items():
        rows = [[f"`{column.name}`", column.unit, column.meaning] for column in fields]
        sections.append(f"## {name}\n\n" + table(["column", "unit", "meaning"], rows))
    return "\n".join(sections)


def limit_table() -> str:
    found = [limit for limit in vars(limits).values() if isinstance(limit, limits.Limit)]
    return table(["for", "at most"], [[limit.subject, f"{limit.maximum:,} {limit.unit}"] for limit in found])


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
        API / "columns.md": f"# Columns of the tables\n\n{note}\n\n{column_tables()}",
        API / "limits.md": f"# Size limits\n\n{note}\n\n{limit_table()}",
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
