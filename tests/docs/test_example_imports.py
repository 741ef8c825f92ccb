"""The notebooks, scripts and guides import only public names, and those of every release still run."""

from __future__ import annotations

import ast
import importlib
import io
import json
import re
import shutil
import subprocess
import sys
import tomllib
import zipfile
from pathlib import Path
from pkgutil import resolve_name

import pytest

from support.commands import ENVIRONMENT, ROOT
from support.datasets import needs_the_text_of_the_pages
from support.processes import ran

COMMITS = {
    "0.1": "d949594",
    "0.2": "1284bce4",
    "0.3": "fb5b3488",
    "0.4": "ab76b735",
    "0.5": "86cb90ae",
    "0.6": "1103f748",
    "0.7": "b0ca0c8f",
    "0.8": "38172275",
    "0.9": "d2d92821",
    "0.10": "d3c79a8d",
    "0.11": "2ef90f5e",
    "0.12": "a0fc1807",
    "0.13": "f200d816",
    "0.14": "572bad65",
    "0.15": "270b2d2b",
    "0.16": "8ab88e84",
    "0.17": "d4a956f1",
    "0.18": "1a778a89",
}
RELEASES = tuple(COMMITS)
EXAMPLES = ("README.md", "docs/*.md", "analysis/*.ipynb", "analysis/*.py", "scenarios/**/*.py")
EXAMPLES += tuple(f"docs/{folder}/*.md" for folder in ("tutorials", "guides", "reference", "findings", "internals"))

EXAMPLES += ("docs/examples/**/*.py",)
IMPORT = re.compile(r"\bfrom (gossim[\w.]*) import (\([^)]*\)|[\w, ]+)|(?<![\w`] )\bimport (gossim[\w.]*\w)")
DOTTED_NAME = re.compile(r"(?<![\w./-])gossim(?:\.[A-Za-z_]\w*)+")
FILE_SUFFIXES = (".json", ".git")


def example_files(root: Path) -> list[Path]:
    """Return the files of a checkout that users copy code from. The changelog is none, and names private modules."""
    paths = [path for pattern in EXAMPLES for path in root.glob(pattern)]
    return sorted(path for path in paths if path.name != "earlier_releases.md")


def source_of(path: Path) -> str:
    """Return the text of a file; for a notebook, the text of all cells."""
    text = path.read_text(encoding="utf-8")
    return "\n".join("".join(cell["source"]) for cell in json.loads(text)["cells"]) if path.suffix == ".ipynb" else text


def imports_in(text: str) -> set[str]:
    """Return the gossim imports in code or prose, with one imported name per statement."""
    statements = set()
    for module, names, plain_module in IMPORT.findall(text):
        if plain_module:
            statements.add(f"import {plain_module}")
        else:
            (parsed,) = ast.parse(f"from {module} import {names.strip(', ')}").body
            statements |= {f"from {module} import {alias.name}" for alias in parsed.names}
    return statements


def dotted_names_in(text: str) -> set[str]:
    """Return names such as `gossim.sim.worker.Worker` that occur outside of import statements."""
    return {name for name in DOTTED_NAME.findall(IMPORT.sub("", text)) if not name.endswith(FILE_SUFFIXES)}


def references_in(root: Path) -> list[str]:
    """Return all imports and dotted names in the examples of a checkout, as stored in `imports.txt`."""
    texts = [source_of(path) for path in example_files(root)]
    return sorted({reference for text in texts for reference in imports_in(text) | dotted_names_in(text)})


def stored_references(release: str) -> list[str]:
    return (ROOT / "tests" / "data" / release / "imports.txt").read_text(encoding="utf-8").splitlines()


def public_names() -> set[str]:
    """Return the modules that docs/reference/compatibility.md lists, and the qualified names of their public members.

    test_project.py checks that the names in a row are the module's `__all__`. A row without names stands for all of it.
    """
    page = (ROOT / "docs" / "reference" / "compatibility.md").read_text(encoding="utf-8")
    public = set()
    for module, row in re.findall(r"^\| `(gossim[\w.]*)` \| (.*) \|$", page, re.MULTILINE):
        names = re.findall(r"`(\w+)`", row) or importlib.import_module(module).__all__
        public |= {module, *(f"{module}.{name}" for name in names)}
    return public


def private_references(text: str, public: set[str], dotted: bool) -> list[str]:
    """Return the imports in `text` that are not public, and with `dotted` also such dotted names."""
    private = [
        statement
        for statement in imports_in(text)
        if statement.removeprefix("from ").replace(" import ", ".").removeprefix("import ") not in public
    ]
    for name in dotted_names_in(text) if dotted else ():
        parent = name.rpartition(".")[0]
        if name not in public and not (parent in public and isinstance(resolve_name(parent), type)):
            private.append(name)
    return sorted(private)


@pytest.mark.parametrize("path", example_files(ROOT), ids=lambda path: path.name)
def test_examples_use_only_public_names(path: Path) -> None:
    """Pages may mention private modules in prose, but nothing may import them."""
    assert private_references(source_of(path), public_names(), dotted=path.suffix != ".md") == []


def test_product_tests_import_only_public_names_from_partly_public_packages() -> None:
    """tests/ruff.toml bans the private packages, but cannot distinguish names within a package."""
    pattern = re.compile(r"^ *(?:from|import) gossim\.(?:analysis|plots|report)\b[^(\n]*(?:\([^)]*\))?", re.M)
    lines = [line for path in (ROOT / "tests" / "product").rglob("*.py") for line in pattern.findall(source_of(path))]
    assert private_references("\n".join(lines), public_names(), dotted=False) == []


def test_private_names_are_detected() -> None:
    text = """
        import gossim.rng
        from gossim import Algorithm, theory
        from gossim.plots import (
            draw as plot,
            style,
        )
        from gossim.schema.fields import Probability
        gossim.Results.open(gossim.runner.run.run(gossim.load("gossim.schema.json")))
    """
    assert private_references(text, public_names(), dotted=True) == [
        "from gossim.plots import draw",
        "from gossim.schema.fields import Probability",
        "gossim.runner.run.run",
        "import gossim.rng",
    ]


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
@pytest.mark.parametrize("reference", sorted({line for release in RELEASES for line in stored_references(release)}))
def test_names_used_by_released_examples_still_exist(reference: str) -> None:
    if reference.startswith(("from ", "import ")):
        exec(reference, {})
    else:
        resolve_name(reference)


def test_the_changelog_has_each_release_once_with_its_commit() -> None:
    changelog = source_of(ROOT / "CHANGELOG.md") + source_of(ROOT / "docs" / "reference" / "earlier_releases.md")
    commits = re.findall(r"^## \[(\d+\.\d+)\.0\] - .+\n\n.*\b(?:Commit|commit) ([0-9a-f]{7,})", changelog, re.MULTILINE)
    assert commits[::-1] == list(COMMITS.items())


def extract(release: str, directory: Path) -> Path:
    """Write the examples of a release into `directory`, without its package. Skips the test without Git history."""
    if shutil.which("git") is None:
        pytest.skip(f"needs git to extract the examples of {release}")
    command = ["git", "archive", "--format=zip", COMMITS[release], "README.md", "analysis", "docs", "scenarios"]
    archive = subprocess.run(command, cwd=ROOT, capture_output=True, check=False)
    if archive.returncode:
        pytest.skip(f"needs commit {COMMITS[release]} in the Git history")
    with zipfile.ZipFile(io.BytesIO(archive.stdout)) as files:
        files.extractall(directory)
    return directory


def run_script(checkout: Path, script: str | Path, *arguments: str) -> None:
    """Run a script, relative to `analysis/`, with the current gossim, ignoring the user's Jupyter settings."""
    environment = {
        **{name: value for name, value in ENVIRONMENT.items() if not name.startswith(("JUPYTER", "PYTEST"))},
        **{f"JUPYTER_{kind}_DIR": str(checkout / kind.lower()) for kind in ("CONFIG", "DATA", "RUNTIME")},
        "IPYTHONDIR": str(checkout / "ipython"),
        "PYTHONPATH": str(ROOT),
    }
    process = ran([sys.executable, Path("analysis", script), *arguments], checkout, environment)
    assert process.returncode == 0, process.stderr


@pytest.mark.slow
@pytest.mark.parametrize("release", RELEASES)
def test_the_stored_imports_are_those_of_the_release(release: str, tmp_path: Path) -> None:
    assert references_in(extract(release, tmp_path)) == stored_references(release)


NEW_NOTEBOOKS = {
    "0.1": "1234567",
    "0.2": "357",
    "0.3": "1234567",
    "0.4": "1234567",
    "0.5": "1257",
    "0.6": "05",
    "0.7": "01234567",
    "0.8": "2345",
    "0.10": "35",
    "0.11": "3",
    "0.12": "4",
    "0.13": "4",
    "0.14": "3",
    "0.16": "34",
}
"""The numbers of the notebooks whose code no earlier release has."""

WITH_OLD_NAMES = {"0.1": "1234567", "0.2": "7", "0.3": "1357", "0.4": "256", "0.5": "12", "0.6": "0"}
"""Together, these use every name that the current notebooks lack."""


@pytest.mark.slow
def test_each_released_notebook_is_listed_once(tmp_path: Path) -> None:
    seen = set()
    for release in RELEASES:
        numbers = ""
        for path in sorted(extract(release, tmp_path / release).glob("analysis/*.ipynb")):
            cells = json.loads(path.read_text(encoding="utf-8"))["cells"]
            code = tuple("".join(cell["source"]) for cell in cells if cell["cell_type"] == "code")
            if code not in seen:
                seen.add(code)
                numbers += path.name[0]
        assert numbers == NEW_NOTEBOOKS.get(release, ""), release


@pytest.mark.slow
@pytest.mark.parametrize(
    ("release", "number"),
    [
        pytest.param(
            release, int(number), marks=pytest.mark.release if number in WITH_OLD_NAMES.get(release, "") else ()
        )
        for release, numbers in NEW_NOTEBOOKS.items()
        for number in numbers
    ],
)
def test_a_released_notebook_runs(release: str, number: int, tmp_path: Path) -> None:
    """The notebooks check their own results with assertions."""
    if number == 7:
        needs_the_text_of_the_pages()
    (notebook,) = extract(release, tmp_path).glob(f"analysis/{number}_*.ipynb")
    runner = "notebook_pages.py" if release in RELEASES[:4] else ROOT / "tools" / "run_notebooks.py"
    run_script(tmp_path, runner, str(notebook))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("release", "command"),
    [
        *((release, "diloco_family.py") for release in RELEASES[:3]),  # later ones have the scripts of 0.3
        *((release, "synchronous_or_not.py --only equal") for release in RELEASES[:3]),
        ("0.1", "experiments.py consensus_noise"),
    ],
)
def test_a_released_script_runs(release: str, command: str, tmp_path: Path) -> None:
    run_script(extract(release, tmp_path), *command.split())


@pytest.mark.slow
def test_the_released_gallery_script_runs(tmp_path: Path) -> None:
    """The script has no options, so its list of scenarios is reduced to a short one."""
    entries = extract("0.2", tmp_path) / "analysis" / "gallery.toml"
    entry = tomllib.loads(entries.read_text(encoding="utf-8"))["consensus_noise"]
    lines = [f"{key} = {json.dumps(value)}" for key, value in entry.items()]
    entries.write_text("\n".join(["[consensus_noise]", *lines]), encoding="utf-8")

    # As docs/reference/compatibility.md says, the script stops until it gets the current form of a changed scenario.
    with pytest.raises(AssertionError, match="consensus_noise"):
        run_script(tmp_path, "gallery.py")
    shutil.copy(ROOT / "scenarios" / "consensus_noise.yaml", tmp_path / "scenarios")
    shutil.rmtree(tmp_path / "runs")
    run_script(tmp_path, "gallery.py")
    assert (tmp_path / "docs" / "gallery.md").read_text(encoding="utf-8").count("\n## ") == 1
