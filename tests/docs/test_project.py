"""Metadata, license, citation, lock file and make targets agree, and the docs describe the layers of the code."""

from __future__ import annotations

import importlib
import inspect
import re
import shutil
import subprocess
import sys
import tomllib
import zipfile
from importlib.metadata import distributions
from pathlib import Path
from typing import Any

import pytest
from hatchling.build import build_wheel
from packaging.requirements import Requirement
from packaging.specifiers import SpecifierSet
from packaging.utils import canonicalize_name

import gossim
from support.commands import ROOT
from support.files import read_yaml


def text(name: str) -> str:
    return (ROOT / name).read_text(encoding="utf-8")


PYPROJECT: dict[str, Any] = tomllib.loads(text("pyproject.toml"))
PROJECT: dict[str, Any] = PYPROJECT["project"]
CONTRACTS: dict[str, Any] = {each["id"]: each for each in PYPROJECT["tool"]["importlinter"]["contracts"]}
LAYERS = [{name.strip(" ()") for name in layer.split("|")} for layer in CONTRACTS["layers"]["layers"]]
"""Those of the contract, the highest first."""


def test_a_wheel_holds_the_examples_types_and_the_license(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(ROOT)
    with zipfile.ZipFile(tmp_path / build_wheel(str(tmp_path))) as wheel:
        names = wheel.namelist()
    assert {"gossim/py.typed", "gossim/scenarios/straggler.yaml", "gossim/report/page.css"} <= set(names)
    notebooks = {f"gossim/notebooks/{path.name}" for path in (ROOT / "analysis").glob("*.ipynb")}
    assert {name for name in names if name.startswith("gossim/notebooks/")} == notebooks
    assert {"gossim/scenarios/teaching/course.yaml", "gossim/analysis/answer.py"} <= set(names)
    assert f"gossim-{gossim.__version__}.dist-info/licenses/LICENSE" in names


def test_the_citation_is_complete() -> None:
    citation = read_yaml(text("CITATION.cff"))
    assert {"cff-version", "message", "title", "authors"} <= set(citation)  # what the format requires
    assert citation["cff-version"] == "1.2.0"
    assert citation["title"] == PROJECT["name"]
    assert citation["license"] == PROJECT["license"]
    assert citation["authors"] == PROJECT["authors"]
    assert citation["keywords"] == PROJECT["keywords"]
    for reference in citation["references"]:
        assert {"type", "title", "authors"} <= set(reference)
        (identifier,) = reference["identifiers"]
        assert reference["url"] == f"https://arxiv.org/abs/{identifier['value'].removeprefix('arXiv:')}"
        assert identifier["value"] in text("README.md")
    assert len(citation["references"]) == 2


def test_the_citation_names_the_latest_release() -> None:
    assert PROJECT["dynamic"] == ["version"]
    citation = read_yaml(text("CITATION.cff"))
    releases = re.findall(r"^## \[([\d.]+)\] - (.+)$", text("CHANGELOG.md"), re.MULTILINE)
    assert (citation["version"], citation["date-released"]) == releases[0]


def test_the_lock_file_names_every_dependency_in_a_version_that_is_allowed() -> None:
    pins = re.findall(r"^([\w.-]+)==(.+)$", text("requirements.lock"), re.MULTILINE)
    locked = {name.lower().replace("_", "-"): version for name, version in pins}
    for written in [*PROJECT["dependencies"], *PROJECT["optional-dependencies"]["dev"]]:
        needed = Requirement(written)
        assert needed.specifier.contains(locked[needed.name.lower().replace("_", "-")]), written


def test_every_locked_package_accepts_the_oldest_python() -> None:
    oldest = PROJECT["requires-python"].removeprefix(">=") + ".0"
    pins = re.findall(r"^([\w.-]+)==(.+)$", text("requirements.lock"), re.MULTILINE)
    locked = {(canonicalize_name(name), version) for name, version in pins}
    installed = [each for each in distributions() if (canonicalize_name(each.name), each.version) in locked]
    assert installed
    refusing = [each.name for each in installed if oldest not in SpecifierSet(each.metadata.get("Requires-Python", ""))]
    assert refusing == []


def test_no_pattern_has_a_possessive_group() -> None:
    """The oldest Pythons that we accept match them incorrectly, and the tests may not run under one of those."""
    possessive = re.compile(r"""\brf?["'].*[^\\]\)[*+?]\+""")
    sources = (ROOT / "gossim").rglob("*.py")
    assert [path.name for path in sources if possessive.search(path.read_text(encoding="utf-8"))] == []


def make(target, version, folder):
    """Run `make` with a stand-in for Python, which reports this version, installs nothing and runs no program."""
    for name in ("Makefile", "requirements.lock", "pyproject.toml"):
        shutil.copy(ROOT / name, folder)
    preface = f"import platform, sys, sysconfig; sysconfig.get_config_vars(); sys.version_info = {version}"
    programs = folder / ".venv" / "bin"
    programs.mkdir(parents=True)
    for name in ("python", "pip", "gossim", "ruff", "codespell", "lint-imports", "mypy"):
        program = programs / name
        program.write_text(f'#!/bin/sh\n[ "$1" = -c ] && exec "{sys.executable}" -c "{preface}; $2"\necho ran {name}\n')
        program.chmod(0o755)
    command = ["make", target, "PYTHON=.venv/bin/python", "VENV=.venv"]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True)


@pytest.mark.skipif(not shutil.which("make"), reason="needs make")
@pytest.mark.parametrize(
    ("version", "is_accepted"),
    [((3, 10, 14), False), ((3, 11, 0), True), ((3, 14, 1), False), ((3, 14, 2), True), ((3, 15, 0), True)],
)
def test_make_rejects_other_pythons_before_it_installs(version, is_accepted, tmp_path) -> None:
    done = make("run", version, tmp_path)
    assert done.returncode == (0 if is_accepted else 2)
    assert ("Installing gossim" in done.stdout) == is_accepted
    assert ("3.11 or newer" in done.stdout) != is_accepted


@pytest.mark.skipif(not shutil.which("make"), reason="needs make")
@pytest.mark.parametrize(("version", "is_locked"), [((3, 14, 2), True), ((3, 15, 0), False), ((3, 16, 0), False)])
def test_a_python_that_is_newer_than_the_lock_keeps_only_the_locked_linters(version, is_locked, tmp_path):
    done = make("lint", version, tmp_path)
    assert done.returncode == 0, done.stderr
    assert "ran ruff" in done.stdout
    assert ("ran mypy" in done.stdout) == is_locked
    assert ("The type check is skipped" in done.stdout) != is_locked
    assert ("newer than requirements.lock" in done.stdout) != is_locked

    locked = text("requirements.lock").splitlines()
    linters = [line for line in locked if line.partition("==")[0] in ("codespell", "import-linter", "ruff")]
    assert len(linters) == 3
    assert (tmp_path / ".venv" / "constraints.txt").read_text().splitlines() == (locked if is_locked else linters)


@pytest.mark.parametrize(
    "page", ["README.md", "CONTRIBUTING.md", "docs/internals/development.md", "Makefile", ".ci/run", "mkdocs.yml"]
)
def test_every_make_target_that_is_named_exists(page: str) -> None:
    makefile = text("Makefile")
    targets = set(re.findall(r"^([a-z-]+):", makefile, re.MULTILINE))
    (phony,) = re.findall(r"^\.PHONY: (.+)$", makefile, re.MULTILINE)
    assert set(phony.split()) == targets
    named = set(re.findall(r"(?:^(?:    |# )?|`)make ([a-z][a-z-]*)", text(page), re.MULTILINE))
    assert named <= targets
    wanted = {
        "README.md": {"run", "test"},
        "CONTRIBUTING.md": {"run", "quick", "test", "lint", "release-check", "test-all", "docs", "benchmark"},
        ".ci/run": {"test", "test-system"},
    }
    assert wanted.get(page, set()) <= named


PUBLIC = (
    "gossim",
    "gossim.schema",
    "gossim.testing",
    "gossim.theory",
    "gossim.profiling",
    "gossim.algorithms",
    "gossim.analysis",
    "gossim.plots",
    "gossim.report",
)


@pytest.mark.parametrize("module", PUBLIC)
def test_every_public_name_is_documented(module: str) -> None:
    names = importlib.import_module(module).__all__
    assert list(names) == sorted(names, key=lambda name: (not name.isupper(), not name[0].isupper(), name))
    page = text("docs/reference/compatibility.md")
    assert re.findall(r"^\| `(gossim[\w.]*)` \|", page, re.MULTILINE) == list(PUBLIC)
    (row,) = re.findall(rf"^\| `{module}` \| (.*) \|$", page, re.MULTILINE)
    for name in names:
        thing = getattr(importlib.import_module(module), name)
        is_type_alias = hasattr(thing, "__origin__")
        assert inspect.getdoc(thing) or not callable(thing) or is_type_alias, f"{module}.{name} has no docstring"
        # The page of closed forms is made from the package: it has them all.
        assert f"`{name}`" in row or module == "gossim.theory", f"{module}.{name} is not on the page"
    if module != "gossim.theory":
        assert set(re.findall(r"`(\w+)`", row)) == set(names)


def test_the_layers_in_the_docs_are_those_of_the_contract() -> None:
    page = text("docs/internals/architecture.md")
    lines = re.findall(r"^- (.+)", page.partition("## The packages")[2].partition("## ")[0], re.MULTILINE)
    assert [set(re.findall(r"`(\w+)(?:/|\.py)`", line)) for line in lines] == LAYERS[::-1]
    rows = re.findall(r"^\| `(\w+)(?:/|\.py)` \|", text("docs/reference/api/packages.md"), re.MULTILINE)
    assert len(rows) == len(set(rows))
    assert set(rows) == {name for name in set().union(*LAYERS) if (ROOT / "gossim" / name).is_dir()}


def test_the_files_that_answer_common_questions_have_what_is_said_to_be_there() -> None:
    pages = text("docs/internals/architecture.md") + text("docs/internals/development.md")
    rows = re.findall(r"^\| (Where .+\?) \| `(.+)` \| (.+) \|$", pages, re.MULTILINE)
    assert len(rows) == 23
    for question, file, there in rows:
        files = [file, *re.findall(r"`(gossim/[\w/]+\.py)`", there)]
        code = "\n".join(text(each) for each in files)
        for name in re.findall(r"`(\w+(?:\.\w+)?)`", there):
            for part in name.split("."):
                definition = rf"^{part}(?::| =)" if part.isupper() else rf"^ *(?:class|def) {part}\b"
                assert re.search(definition, code, re.MULTILINE), f"{question} {name}"


@pytest.mark.parametrize(
    ("package", "where"), [("torch", {"problems", "numeric", "runner", "measure"}), ("simpy", {"timing"})]
)
def test_every_layer_but_its_own_may_not_import(package: str, where: set[str]) -> None:
    contract = CONTRACTS[package]
    assert (contract["type"], contract["protected_modules"]) == ("protected", [package])
    allowed = {module.removeprefix("gossim.") for module in contract["allowed_importers"]}
    in_annotations = {"results", "recipes"} if package == "torch" else set()
    assert allowed & set().union(*LAYERS) == where | in_annotations
