"""However an algorithm is given, and whatever was stored before, each command gives the results of a fresh run."""

import csv
import logging
from functools import partial
from pathlib import Path

import pytest
from rich.progress import Progress

import gossim
from gossim.algorithms import ALGORITHMS
from support.commands import gossim_command

pytestmark = pytest.mark.system

BASE = {
    "workers": 2,
    "until": {"steps": 4},
    "problem": {"model": {"name": "quadratic", "dim": 2, "gradient_noise": 0.1}},
    "optimizer": {"learning_rate": 0.02},
}
RATE = {"optimizer.learning_rate": [0.02]}
CODE = """
import gossim
from pydantic import Field
from gossim.algorithms import ALGORITHMS

FACTOR = 1
bar = None
log = None

def scaled(w, factor):
    while True:
        w.step(factor * (yield from w.compute_gradient()))
        w.x = yield from w.gossip(w.x)

class Fields(gossim.Algorithm):
    factor: float = 1
    hidden: float = Field(1, exclude=True)
    _private: float = 1

    def worker(self, w):
        yield from scaled(w, self.factor * self.hidden * self._private)

class Global(gossim.Algorithm):
    def worker(self, w):
        if bar:
            bar.add_task("steps", log=log)
        yield from scaled(w, FACTOR)

class Sub(ALGORITHMS["dpsgd"]):
    def worker(self, w):
        yield from scaled(w, FACTOR)

class Init(gossim.Algorithm):
    def __init__(self, factor=1, **fields):
        super().__init__(**fields)
        self._factor = factor

    def worker(self, w):
        yield from scaled(w, self._factor)

def with_global(algorithm, factor):
    global FACTOR
    FACTOR = factor
    return algorithm

def with_private(factor):
    algorithm = Fields()
    algorithm._private = factor
    return algorithm

def local(base, factor):
    class Local(base):
        def worker(self, w):
            yield from scaled(w, factor)
    return Local()
"""
WAYS = {
    "built_in": lambda code, factor: {"name": "local_sgd", "period": factor},
    "path": lambda code, factor: {"name": "ways:Fields", "factor": factor},
    "object": lambda code, factor: code.Fields(factor=factor),
    "private": lambda code, factor: code.with_private(factor),
    "undeclared": lambda code, factor: code.Init(factor),
    "class": lambda code, factor: code.with_global(code.Global, factor),
    "subclass": lambda code, factor: code.with_global(code.Sub(), factor),
    "excluded": lambda code, factor: code.Fields(hidden=factor),
    "local": lambda code, factor: code.local(gossim.Algorithm, factor),
    "local_subclass": lambda code, factor: code.local(ALGORITHMS["dpsgd"], factor),
}
WITHOUT_NAME = ("local", "local_subclass")
EDITS = [  # the factor of each arm, and the seeds; each row follows the one before
    ({"a": 2}, 1),
    ({"a": 2, "plain": None}, 1),
    ({"a": 2, "b": 3}, 1),
    ({"a": 4, "b": 3}, 1),
    ({"b": 4, "c": 3}, 1),
    ({"b": 4}, 2),
]


def swept(scenario):
    (point,) = gossim.sweep(scenario, {"workers": [2]}, "out", jobs=1).sweep.points
    return gossim.Results.open(f"out/points/{point.name}")


def tuned_sweep(scenario):
    tuned = gossim.tune(scenario | {"sweep": {"workers": [2]}}, RATE, "out", seeds=1, figures=False)
    return tuned.points[0].tuned.results


COMMANDS = {
    "run": lambda scenario: gossim.run(scenario, "out"),
    "sweep": swept,
    "tune": lambda scenario: gossim.tune(scenario, RATE, "out", seeds=1).results,
    "tuned_sweep": tuned_sweep,
}


@pytest.fixture
def code(folder):
    Path("ways.py").write_text(CODE)
    return __import__("ways")


@pytest.mark.sample("subclass-tune", "undeclared-sweep", "local-run", "excluded-tune", "local_subclass-tune")
@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize("way", WAYS)
def test_each_edit_gives_the_tables_of_a_fresh_run(way, command, code):
    for factors, repeats in EDITS:
        arms = {name: WAYS[way](code, factor) if factor else "dpsgd" for name, factor in factors.items()}
        scenario = BASE | {"arms": arms, "repeats": repeats}
        if way in WITHOUT_NAME and command != "run":
            with pytest.raises(gossim.InputError, match="recreate each algorithm|cannot be stored"):
                COMMANDS[command](scenario)
            assert not Path("out").exists()
        else:
            assert COMMANDS[command](scenario).probes.equals(gossim.run(scenario).probes), factors


@pytest.mark.parametrize("way", WITHOUT_NAME)
@pytest.mark.parametrize("options", [{"jobs": 2}, {"vary": RATE}, {"cluster": object()}], ids="".join)
def test_a_class_that_its_name_does_not_give_back_is_refused(way, options, code):
    with pytest.raises(gossim.InputError, match="recreate each algorithm"):
        gossim.run(BASE | {"arms": {"a": WAYS[way](code, 2)}, "repeats": 2}, **options)


def test_an_excluded_field_is_never_lost(code):
    scenario = gossim.load(BASE | {"arms": {"a": code.Fields(hidden=2)}})
    overridden = scenario.override({"arms.a.algorithm.hidden": 3})
    for factor, given in ((2, scenario), (3, overridden)):
        assert gossim.run(given).probes.equals(gossim.run(BASE | {"arms": {"a": code.Fields(factor=factor)}}).probes)
    with pytest.raises(gossim.InputError, match="hidden has `exclude=True`"):
        gossim.run(overridden, vary=RATE)


def test_a_listed_subclass_keeps_the_name_of_its_arm(code):
    assert list(gossim.load(BASE | {"arms": [code.Sub(), code.Fields()]}).arms) == ["dpsgd", "Fields"]


@pytest.mark.parametrize("command", COMMANDS)
def test_stored_work_is_announced_and_never_supplied_by_another_version(command, code, capsys, pretend):
    def is_reused(*arms):
        code.bar = Progress()
        code.bar.add_task("it holds the time")
        COMMANDS[command](BASE | {"arms": [code.Global, *arms]})
        said = capsys.readouterr().err
        return "before" in said or "already holds" in said

    assert not is_reused()
    assert is_reused()
    assert is_reused("sgd")
    pretend.versions(gossim="99.0")
    assert not is_reused("sgd", "dpsgd")


@pytest.mark.parametrize("writer", [csv.writer, partial(csv.DictWriter, fieldnames=["a"]), logging.StreamHandler])
def test_a_writer_is_no_input(writer, code):
    for _ in range(2):
        with open("log.csv", "a+") as file:
            code.log = writer(file)
            gossim.run(BASE | {"arms": [code.Global]}, "out")
    assert not Path("out/earlier").exists()


def test_a_file_without_a_stored_digest_is_not_said_to_have_changed(code, caplog):
    for algorithm in ("dpsgd", code.Sub()):  # gossim 0.7 stored the second under the name of the first
        gossim.run(BASE | {"arms": {"a": algorithm}}, "out")
    assert "has no record of the file ways.py" in caplog.text


def test_an_edited_stored_scenario_is_an_edit(folder):
    gossim.run(BASE | {"arms": ["dpsgd"]}, "out")
    file = Path("out/scenario.yaml")
    file.write_text(file.read_text().replace("learning_rate: 0.02", "learning_rate: 0.2"))
    fresh = gossim.run(file)
    assert gossim.run(file, "out").probes.equals(fresh.probes)


def test_results_keep_their_models_after_an_edit(folder):
    scenario = BASE | {"arms": ["dpsgd"], "save_models": "mean"}
    first = gossim.run(scenario, "out")
    before = first.model("dpsgd")["x"]
    gossim.run(scenario | {"workers": 3}, "out")
    assert first.model("dpsgd")["x"].equal(before)


def test_a_merge_names_the_value_that_differs(code):
    for part in (1, 2):
        code.FACTOR = part
        gossim.sweep(BASE | {"arms": [code.Global]}, {"workers": [2, 3]}, f"part{part}", part=(part, 2), jobs=1)
    merged = gossim_command("merge", "part1", "part2", "--out", "all", "--import", cwd=Path.cwd())
    assert "different values of `FACTOR`" in merged.stderr
