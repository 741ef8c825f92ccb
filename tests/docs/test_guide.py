"""Runs the pages on custom algorithms in an empty directory, and checks that they cover the worker's interface."""

from __future__ import annotations

import ast
import inspect
import io
import re
import runpy
import shlex
import sys
from contextlib import chdir, redirect_stdout
from pathlib import Path

import pytest

import gossim
from gossim import schema
from gossim.algorithms import Capability, Message, Vector
from support.commands import ENVIRONMENT, ROOT, gossim_command
from support.drawing import no_figures
from support.processes import ran
from support.scenarios import needs_yield_from, only_arm, world_of

PAGES = {
    Path(name).stem: (ROOT / "docs" / name).read_text(encoding="utf-8")
    for name in ("tutorials/write_your_own_algorithm.md", "reference/worker_methods.md")
}

GUIDE = "\n".join(PAGES.values())
CALLS = {
    name: column
    for cells in re.findall(r"^\| [a-z ]+ \|(.*)\|(.*)\|(.*)\|$", GUIDE, re.MULTILINE)
    for column, cell in zip(("plain call", "yield from", "yield"), cells, strict=True)
    for name in re.findall(r"`w\.(\w+)", cell)
}
BLOCKS = re.findall(r"```(\w+)\n(.*?)```", GUIDE, re.DOTALL)
# Like the command `pytest`, this does not put the current directory on Python's path.
PYTEST = [sys.executable, "-P", "-m", "pytest", "-q", "-p", "no:cacheprovider"]


def printed_by(directory: Path, script: str) -> str:
    """Run a script in this process, and return what it prints."""
    with chdir(directory), pytest.MonkeyPatch.context() as patch, redirect_stdout(io.StringIO()) as output:
        patch.syspath_prepend(directory)
        runpy.run_path(script, run_name="__main__")
    return output.getvalue()


@pytest.fixture(scope="module")
def reader(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, list[str]]:
    """Save the blocks that start with a file name, and run the commands. Returns the directory and the output."""
    directory, outputs, tested = tmp_path_factory.mktemp("reader"), [], []
    for language, block in BLOCKS:
        if language == "sh":
            for line in block.splitlines():
                command, *arguments = shlex.split(line)
                if command == "gossim":
                    with no_figures():
                        done = gossim_command(*arguments, cwd=directory)
                    assert done.returncode == 0, f"{line}\n{done.stdout}\n{done.stderr}"
                    outputs.append(done.stdout)
                elif command == "python":
                    outputs.append(printed_by(directory, *arguments))
                else:
                    tested += arguments
        elif language == "text":
            assert block == outputs[-1]
        else:
            name = block.splitlines()[0].removeprefix("# ")
            assert re.fullmatch(r"\w+\.(py|yaml)", name), block
            (directory / name).write_text(block, encoding="utf-8")
    # Use one process, because each takes seconds to start.
    done = ran([*PYTEST, *tested], directory, {**ENVIRONMENT, "PYTHONPATH": str(ROOT)})
    assert done.returncode == 0, f"{done.stdout}\n{done.stderr}"
    return directory, [*outputs, done.stdout]


@pytest.mark.system
def test_the_guides_algorithm_runs_and_its_tests_pass(
    reader: tuple[Path, list[str]], monkeypatch: pytest.MonkeyPatch
) -> None:
    directory, (validated, ran, *_, tested) = reader
    assert "valid; arms plain, triggered" in validated
    assert "plain" in ran
    assert "triggered" in ran
    assert "3 passed" in tested
    monkeypatch.syspath_prepend(directory)
    results = gossim.Results.open(directory / "runs" / "ring")
    assert results.scenario.arms["triggered"].algorithm.name == "triggered:Triggered"
    assert (directory / "runs" / "rarely" / "probes.parquet").is_file()


def test_the_pages_for_newcomers_use_no_further_calls() -> None:
    usual, _, further = PAGES["worker_methods"].partition("## Further calls")
    rare = set(re.findall(r"`w\.(\w+)", further))
    rare -= set(re.findall(r"`w\.(\w+)", usual))
    assert {"answered", "gather"} <= rare
    examples = [ROOT / "docs" / name for name in re.findall(r"examples/\w+\.py", PAGES["write_your_own_algorithm"])]
    for path in [*examples, *ROOT.glob("docs/tutorials/*.md"), *ROOT.glob("analysis/*.ipynb")]:
        assert rare & set(re.findall(r"\bw\.(\w+)", path.read_text(encoding="utf-8"))) == set(), path


def test_every_method_in_the_guide_exists() -> None:
    """This includes the attributes of workers and messages."""
    arm = only_arm()
    worker = world_of(arm).workers[0]
    methods = set(re.findall(r"`w\.(\w+)", GUIDE))
    assert len(methods) > 25
    for method in methods:
        assert method in dir(worker), method
    for method in re.findall(r"`v\.(\w+)", GUIDE):
        assert method in dir(Vector), method
    assert {"compute_gradient", "step", "push", "pull", "merge", "mix", "ask"} <= set(CALLS)
    for part in ("sender", "vectors", "alpha", "round", "version", "note"):
        assert part in dir(Message)
    for kind in ("Probability", "Count", "Index", "Positive", "NonNegative"):
        assert f"`{kind}`" in GUIDE
        assert kind in schema.__all__


def attributes_used_by_built_in_algorithms(*owners: str) -> set[str]:
    """Return the attributes that gossim/algorithms/ accesses on these expressions."""
    return {
        node.attr
        for path in (ROOT / "gossim" / "algorithms").glob("[a-z]*.py")
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8")))
        if isinstance(node, ast.Attribute) and ast.unparse(node.value) in owners
    }


def test_the_tables_list_every_call_that_built_in_algorithms_use() -> None:
    on_worker = attributes_used_by_built_in_algorithms("w", "self.w", "other", "node")
    assert len(on_worker) > 40
    pages = PAGES["write_your_own_algorithm"] + PAGES["worker_methods"]  # none of these calls is a method on rows
    assert on_worker - set(re.findall(r"\bw\.(\w+)", pages)) == set()
    assert attributes_used_by_built_in_algorithms("group") <= set(re.findall(r"`group\.(\w+)", pages))


def test_the_tables_say_which_methods_need_yield_from() -> None:
    worker = world_of(only_arm()).workers[0]
    for name, keyword in re.findall(r"^\| `w\.(\w+)\(.*?` \| ?(\w*) \|", GUIDE, re.MULTILINE):
        assert hasattr(worker, name)
        assert (keyword == "yes") == needs_yield_from(name), name
    assert len(CALLS) > 45
    for name, column in CALLS.items():
        assert (column == "yield from") == needs_yield_from(name), name


def test_every_capability_is_documented() -> None:
    """The reference shows only the members that have a docstring."""
    documented = re.findall(r'^    ([A-Z_]+) = .*\n    """', inspect.getsource(Capability), re.MULTILINE)
    assert documented == list(Capability.__members__)
