"""Results depend on the calls that an algorithm makes, and not on how its code is written."""

from __future__ import annotations

import ast
import inspect

import pandas as pd
import pytest

import gossim
from gossim.algorithms import ALGORITHMS as REGISTRY
from gossim.algorithms import Capability, capabilities_of
from support.algorithms import ALGORITHMS
from support.scenarios import scenario

pytestmark = pytest.mark.system

HELPERS = """
STARTS = []
def traced(method):
    def wrapper(*arguments):
        return (yield from method(*arguments))
    return wrapper
"""
FIRST_LINES = {
    "no_shortcut": "STARTS.append(1)\nw = node",
    "alias": "[w] = [node]",
    "unused_branch": "w = node\nif w.index < 0:\n w.output = w.x\n w.step(w.x)\n w.weights()\n yield from w.read(w.x)",
}
CLUSTER = {
    "workers": 4,
    "repeats": 2,
    "until": {"time_s": 3},
    "topology": {"name": "ring", "mixing": "lazy"},
    "problem": {"model": {"name": "quadratic", "dim": 6, "gradient_noise": 0.1}},
    "optimizer": {"learning_rate": 0.05},
    "compute": {"time_s": {"distribution": "lognorm", "s": 0.3, "scale": 0.1}},
    "network": {"latency_s": 0.01, "bandwidth_bytes_per_s": 1e4, "sharing": "fair"},
    "probe": {"every_s": 0.5},
    "target": {"train_loss": 1.0},
    "dtype": "float64",
}
CONDITIONS = {
    "plain": {},
    "ties": {"compute": {"time_s": 0.1}, "network": {"latency_s": 0.1, "bandwidth_bytes_per_s": None}},
    "schedule": {"optimizer": {"learning_rate": 0.05, "clip_norm": 1, "schedule": {"name": "warmup", "over_steps": 9}}},
    "crash": {"faults": [{"name": "crash", "workers": [3], "at_s": 0.9, "back_after_s": 0.8}]},
    "star": {"topology": {"name": "star", "mixing": "uniform"}},
}


def edited(name, edit, folder):
    """Write a copy in which `worker` has other first lines, and it and `serve` a decorator. Returns its path."""
    tree = ast.parse(inspect.getsource(inspect.getmodule(REGISTRY[name])))
    for node in ast.walk(tree):
        if isinstance(node, ast.FunctionDef) and node.name in ("worker", "serve"):
            node.decorator_list.append(ast.Name("traced"))
            if node.name == "worker":
                node.args.args[1].arg = "node"
                node.body[:0] = ast.parse(FIRST_LINES[edit]).body
    first_class = next(place for place, node in enumerate(tree.body) if isinstance(node, ast.ClassDef))
    tree.body[first_class:first_class] = ast.parse(HELPERS).body
    (folder / f"{name}_{edit}.py").write_text(ast.unparse(tree), encoding="utf-8")
    return f"{name}_{edit}:{REGISTRY[name].__name__}"


def outcome(algorithm, condition):
    arms = {"arm": {"algorithm": algorithm}, "alone": {"algorithm": "sgd"}}
    try:
        return gossim.run(scenario(**CLUSTER | condition, arms=arms), quiet=True)
    except (gossim.InputError, gossim.RunError):
        return None


@pytest.mark.sample("dpsgd")
@pytest.mark.parametrize("name", ALGORITHMS)
def test_tables_and_verdicts_are_the_same_with_every_shortcut_and_with_none(name, tmp_path, monkeypatch):
    paths = {edit: edited(name, edit, tmp_path) for edit in FIRST_LINES}
    monkeypatch.syspath_prepend(tmp_path)
    for label, condition in CONDITIONS.items():
        algorithm = ALGORITHMS[name]
        if label == "crash" and "timeout_s" in REGISTRY[name].model_fields:
            algorithm = algorithm | {"timeout_s": 0.3}
        expected = outcome(algorithm, condition)
        assert expected or label != "plain"
        for edit, path in paths.items():
            found = outcome(algorithm | {"name": path}, condition)
            assert (found is None) == (expected is None), (label, edit)
            if found is None:
                continue
            shortcuts = capabilities_of(found.scenario.arms["arm"].algorithm) & (
                Capability.PLANNED_STEPS | Capability.STATELESS
            )
            assert bool(shortcuts) == (edit != "no_shortcut")
            for table in ("probes", "workers", "activities", "exchanges"):
                one, other = getattr(found, table), getattr(expected, table)
                pd.testing.assert_frame_equal(one, other, rtol=1e-9, atol=1e-12, obj=f"{label}, {edit}, {table}")
            assert found.sentences() == expected.sentences(), (label, edit)
            for entry, original in zip(found.manifest["runs"], expected.manifest["runs"], strict=True):
                assert entry["observed"] == original["observed"], (label, edit)
