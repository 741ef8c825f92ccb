"""A name from a `lazy import` of Python 3.15 is treated like any other global of an algorithm."""

import importlib
import sys

import pytest

import gossim

pytestmark = pytest.mark.skipif(sys.version_info < (3, 15), reason="`lazy import` needs Python 3.15")

HELPERS = """
FACTORS = {"step": 1.0}

def decay(w):
    FACTORS["step"] = 1 / w.taken

def average(w):
    w.x = yield from w.gossip(w.x)
"""

ALGORITHM = """
import gossim
{keyword}from {name}_helpers import FACTORS, average, decay
lazy from not_installed import optional

class Mine(gossim.Algorithm):
    def worker(self, w):
        while True:
            g = yield from w.compute_gradient()
            {statement}
"""


def scenario_with(statement, folder, name="deferred", keyword="lazy "):
    (folder / f"{name}_helpers.py").write_text(HELPERS)
    (folder / f"{name}.py").write_text(ALGORITHM.format(keyword=keyword, name=name, statement=statement))
    importlib.invalidate_caches()
    return {
        "workers": 4,
        "topology": "ring",
        "until": {"steps": 5},
        "problem": {"model": "quadratic", "batch_size": 1},
        "optimizer": {"learning_rate": 0.05},
        "arms": {"mine": {"algorithm": f"{name}:Mine"}},
    }


def test_a_helper_needs_yield_from(folder):
    with pytest.raises(gossim.RunError, match=r"write `yield from average"):
        gossim.run(scenario_with("w.step(g); average(w)", folder))


def test_a_mapped_function_sees_the_value_of_its_call(folder):
    statement = "w.step(g.map(lambda t: t * FACTORS['step'])); decay(w); yield from average(w)"
    deferred = gossim.run(scenario_with(statement, folder))
    eager = gossim.run(scenario_with(statement, folder, "eager", keyword=""))
    assert deferred.probes["train_loss"].tolist() == eager.probes["train_loss"].tolist()


def test_an_import_that_fails_is_harmless_if_it_is_not_used(folder):
    results = gossim.run(scenario_with("w.step(optional(g) if w.index < 0 else g); yield from average(w)", folder))
    assert results.probes["gradient_steps"].max() == 20
