"""A built-in algorithm is written as a user would write it, so its copy gives the same tables and the same reasons."""

from __future__ import annotations

import ast
import inspect
import re
import sys
from pathlib import Path

import numpy as np
import pytest

import gossim
from gossim import ScenarioError
from gossim.algorithms import ALGORITHMS, Capability, capabilities_of
from support.commands import gossim_command
from support.drawn_parts import runnable
from support.drawn_scenarios import drawn, pick

pytestmark = pytest.mark.system

INTERNALS = {"row", "rows", "context"}


@pytest.mark.parametrize("name", ALGORITHMS)
def test_a_file_uses_only_public_names_and_no_rows(name):
    tree = ast.parse(Path(inspect.getfile(ALGORITHMS[name])).read_text(encoding="utf-8"))
    for node in ast.walk(tree):
        if isinstance(node, ast.ImportFrom) and (node.level or node.module.startswith("gossim")):
            assert node.module in ("gossim.algorithms", "gossim.schema")
            assert {alias.name for alias in node.names} <= set(sys.modules[node.module].__all__)
    attributes = {node.attr for node in ast.walk(tree) if isinstance(node, ast.Attribute)}
    assert not attributes & INTERNALS
    assert ALGORITHMS[name].__bases__ == (gossim.Algorithm,)
    assert Capability.STATELESS in capabilities_of(ALGORITHMS[name])


@pytest.fixture(scope="module")
def copies(tmp_path_factory):
    """Return the import path of each algorithm's copy, which `gossim new` has written."""
    folder = tmp_path_factory.mktemp("copies")
    for name in ALGORITHMS:
        assert gossim_command("new", f"{name}.py", cwd=folder).returncode == 0
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(folder)
        yield folder, {name: f"my_{name}:{kind.__name__}" for name, kind in ALGORITHMS.items()}
    for name in ALGORITHMS:  # `gossim new` rejects the name of a module that is imported
        sys.modules.pop(f"my_{name}", None)


def test_the_scenario_of_each_copy_is_valid(copies):
    folder, paths = copies
    for name, path in paths.items():
        scenario = gossim.load(folder / f"my_{name}.yaml")
        assert [arm.algorithm.name for arm in scenario.arms.values()] == [path, name]


def outcome(data, name):
    """Return the reasons against a scenario and its warnings, without the algorithm's name, and its results."""
    arms = {"arm": {"algorithm": data["arms"]["arm"]["algorithm"] | {"name": name}}}
    try:
        scenario = gossim.Scenario.parse(data | {"arms": arms})
    except ScenarioError as error:
        return [violation.rule.replace(f"'{name}'", "") for violation in error.details()], None
    warnings = [warning.replace(f"= {name}:", "").replace(f'= "{name}":', "") for warning in scenario.warnings]
    # That custom code ignores the graph or its weights is reported only after its run.
    warnings = [warning for warning in warnings if not re.match(r"topology\S* = \S+: has no effect", warning)]
    # Custom code may later skip a round or begin an all-reduce, so these keys may always have an effect.
    without_effect = r"timeout_s = \S+: has no effect|regroup_s = \S+: affects no arm"
    warnings = [warning for warning in warnings if not re.search(without_effect, warning)]
    try:
        return warnings, gossim.run(scenario, quiet=True, executor="batched")  # a copy never gets NumPy
    except gossim.RunError as error:
        return warnings, error.results
    except gossim.InputError as error:
        return [str(error)], None


@pytest.mark.sample(*map(str, range(2)))
@pytest.mark.parametrize("seed", range(60))
def test_a_copy_agrees_with_the_original_on_drawn_scenarios(seed, copies):
    random = np.random.default_rng(seed)
    for number in range(10):
        data = runnable(drawn(random, pick(random, sorted(set(ALGORITHMS) - {"phases"}))))
        algorithm = data["arms"]["arm"]["algorithm"]
        if number % 3 == 0:  # many algorithms then reject the scenario
            data["faults"] = [{"name": "crash", "workers": [0], "at_s": 0.2}]
            algorithm.pop("timeout_s", None)
        reasons, results = outcome(data, algorithm["name"])
        copied_reasons, copied = outcome(data, copies[1][algorithm["name"]])
        if results is None and copied is not None and reasons[0].startswith("does not communicate"):
            assert "never communicate" in str(copied)  # only a run can show this of custom code
            continue
        if results is None and copied is not None:  # a copy that needs its model is rejected at the call itself
            assert all(reason in copied.manifest["error"] for reason in reasons)
            continue
        assert copied_reasons == reasons
        assert (copied is None) == (results is None)
        for table in ("probes", "workers", "activities", "exchanges", "timeline") if results is not None else ():
            assert getattr(copied, table).equals(getattr(results, table)), (algorithm, table)


def test_new_keeps_existing_files_and_needs_a_module_name(tmp_path, monkeypatch):
    monkeypatch.delitem(sys.modules, "my_dpsgd", raising=False)
    assert gossim_command("new", "dpsgd", cwd=tmp_path).returncode == 0
    for arguments, said in (
        ((), "exists already"),
        (("--out", "a-b.py"), "Python file"),
        (("--out", "random.py"), "module"),
    ):
        done = gossim_command("new", "dpsgd", *arguments, cwd=tmp_path)
        assert done.returncode == 2
        assert said in done.stderr
    assert sorted(path.name for path in tmp_path.iterdir()) == ["my_dpsgd.py", "my_dpsgd.yaml"]
