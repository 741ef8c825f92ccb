"""Runs the pages on custom algorithms in an empty directory, and checks that they cover the worker's interface."""

from __future__ import annotations

import ast
import inspect
import re
import shlex
import sys
from pathlib import Path

import pytest

import gossim
from gossim import schema
from gossim.algorithms import Capability
from support.commands import ENVIRONMENT, ROOT, gossim_command
from support.drawing import no_figures
from support.processes import ran
from support.scenarios import only_arm, world_of

PAGES = {
    name: (ROOT / "docs" / f"{name}.md").read_text(encoding="utf-8")
    for name in ("write_your_own_algorithm", "algorithm_recipes", "algorithm_capabilities", "worker_methods")
}
GUIDE = "\n".join(PAGES.values())
TABLE_CALLS = "\n".join(re.findall(r"^\| (`.+?) \|", PAGES["worker_methods"], re.MULTILINE))
BLOCKS = re.findall(r"```(\w+)\n(.*?)```", GUIDE, re.DOTALL)
# Like the command `pytest`, this does not put the current directory on Python's path.
PYTEST = [sys.executable, "-P", "-m", "pytest", "-q", "-p", "no:cacheprovider"]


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
                else:
                    tested += arguments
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
    directory, (validated, ran, _, tested) = reader
    assert "valid; arms fading, steady" in validated
    assert "fading" in ran
    assert "steady" in ran
    assert "10 passed" in tested
    monkeypatch.syspath_prepend(directory)
    results = gossim.Results.open(directory / "runs" / "fading")
    assert results.scenario.arms["fading"].algorithm.name == "fading:FadingRing"
    assert (directory / "runs" / "later" / "probes.parquet").is_file()


def test_every_method_in_the_guide_exists() -> None:
    """This includes the attributes of workers and messages."""
    arm = only_arm()
    worker = world_of(arm).workers[0]
    worker.accompany(0.0)  # creates `companion`
    methods = set(re.findall(r"`w\.(\w+)", GUIDE))
    assert len(methods) > 25
    for method in methods:
        assert hasattr(worker, method), method
    table = {line.split("`w.")[1].split("(")[0] for line in GUIDE.splitlines() if line.startswith("| `w.")}
    assert {"gradient", "compute", "step", "push", "pull", "merge", "mix", "ask", "draft", "combine", "drop"} <= table
    for part in ("sender", "row", "rows", "alpha", "round", "version", "note"):
        assert hasattr(worker.pack(1, worker.row), part)
    for kind in ("Probability", "Count", "Index", "Positive", "NonNegative"):
        assert f"`{kind}`" in GUIDE
        assert kind in schema.__all__


def attributes_used_by_built_in_algorithms(*owners: str) -> set[str]:
    """Return the attributes that gossim/algorithms/ accesses on these expressions."""
    return {
        node.attr
        for path in (ROOT / "gossim" / "algorithms").glob("*.py")
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8")))
        if isinstance(node, ast.Attribute) and ast.unparse(node.value) in owners
    }


def test_the_tables_list_every_call_that_built_in_algorithms_use() -> None:
    on_worker = attributes_used_by_built_in_algorithms("w", "self.w", "other", "node")
    on_worker.remove("compressions")  # the private counter of the random compressions
    assert len(on_worker) > 50
    assert on_worker - set(re.findall(r"`w\.(\w+)", TABLE_CALLS)) == set()
    on_group = attributes_used_by_built_in_algorithms("group") - {"decode"}  # an attribute, on the reference page
    assert on_group == set(re.findall(r"`group\.(\w+)", TABLE_CALLS))


def test_the_tables_say_which_methods_need_yield_from() -> None:
    worker = world_of(only_arm()).workers[0]
    for name, keyword in re.findall(r"^\| `w\.(\w+)\(.*?` \| ?(\w*) \|", PAGES["worker_methods"], re.MULTILINE):
        method = inspect.unwrap(getattr(worker, name))
        assert (keyword == "from") == (inspect.isgeneratorfunction(method) or name == "checkpoint"), name


def test_every_capability_is_documented() -> None:
    listed = re.findall(r"^\| `([A-Z_]+)` \|", PAGES["algorithm_capabilities"], re.MULTILINE)
    assert listed == list(Capability.__members__)
