"""A custom algorithm's field accepts the plain form in which a scenario writes and stores its type."""

import dataclasses
import enum
from collections import deque
from collections.abc import Callable
from functools import cached_property
from pathlib import Path
from typing import Annotated

import pytest
from pydantic import BaseModel, Field

import gossim
from gossim import ScenarioError
from gossim.algorithms import ALGORITHMS
from gossim.schema import Count
from support.scenarios import BASE


class Mode(enum.Enum):
    FAST = "fast"
    SAFE = "safe"


@dataclasses.dataclass(frozen=True)
class Stage:
    steps: int
    peers: frozenset[str] = frozenset()


class WithContainers(gossim.Algorithm):
    weights: tuple[float, ...] = ()
    pair: tuple[int, str] = (0, "")
    edges: list[tuple[int, int]] = Field(default_factory=list)
    sizes: Annotated[tuple[Count, ...], Field(min_length=2)] = (1, 1)
    rate: float | tuple[float, ...] | None = None
    names: frozenset[str] = frozenset()
    queue: deque[int] = Field(default_factory=deque)
    by_worker: dict[int, tuple[int, ...]] = Field(default_factory=dict)
    mode: Mode = Mode.FAST
    stages: tuple[Stage, ...] = ()
    folder: Path = Path("here")
    count: int = 1

    def worker(self, w):
        while True:
            yield from w.local_steps(1)


def load(**fields):
    return gossim.load({**BASE, "arms": {"a": {"algorithm": {"name": WithContainers, **fields}}}})


WRITTEN_AND_READ = {
    "weights": ([1, 0.5], (1.0, 0.5)),
    "pair": ([3, "x"], (3, "x")),
    "edges": ([[0, 1], [1, 2]], [(0, 1), (1, 2)]),
    "sizes": ([1e3, 2], (1000, 2)),
    "rate": ([0.1, 0.2], (0.1, 0.2)),
    "names": (list("hgfedcba"), frozenset("abcdefgh")),
    "queue": ([2, 1], deque([2, 1])),
    "by_worker": ({0: [1, 2]}, {0: (1, 2)}),
    "mode": ("safe", Mode.SAFE),
    "stages": ([{"steps": 2, "peers": list("zyxwvu")}], (Stage(2, frozenset("uvwxyz")),)),
    "folder": ("there", Path("there")),
}


def test_each_type_is_read_stored_and_read_again(folder):
    expected = {key: read for key, (_, read) in WRITTEN_AND_READ.items()}
    scenario = load(**{key: written for key, (written, _) in WRITTEN_AND_READ.items()})
    gossim.run(scenario, out="out", gradients=False, figures=False, quiet=True)
    for same in (scenario, load(**expected), gossim.load(scenario.to_data()), gossim.load("out/scenario.yaml")):
        assert {key: getattr(same.arms["a"].algorithm, key) for key in expected} == expected
    stored = scenario.to_data()["arms"]["a"]["algorithm"]
    assert (stored["names"], stored["stages"][0]["peers"]) == (list("abcdefgh"), list("uvwxyz"))


@pytest.mark.parametrize(
    ("fields", "problems"),
    [
        ({"weights": [1, "two"]}, ["weights.1 = two: must be a number"]),
        ({"weights": [float("nan")]}, ["weights.0 = .nan: must be finite"]),
        ({"weights": 1}, ["weights = 1: must be a list"]),
        ({"edges": [[0, True]]}, ["edges.0.1 = true: must be an integer"]),
        ({"pair": [1, "x", 2]}, ["must have at most 2 items"]),
        ({"sizes": [1]}, ["sizes = [1]: must have at least 2 items"]),
        ({"mode": "slow"}, ["mode = slow: must be 'fast' or 'safe'"]),
        ({"stages": [{"steps": 1, "pears": []}]}, ["stages.0.pears"]),
        ({"weights": [1], "count": "one"}, ["count = one: must be an integer"]),
        ({"weights": [1], "queue": ["a"], "cont": 1}, ["did you mean 'count'", "queue.0 = a: must be an integer"]),
    ],
)
def test_the_items_are_still_checked_strictly(fields, problems):
    with pytest.raises(ScenarioError) as raised:
        load(**fields)
    lines = str(raised.value).splitlines()[1:]
    assert len(lines) == len(problems), lines
    assert all(problem in line for problem, line in zip(problems, lines, strict=True)), lines


class Decay(BaseModel):
    rate: float = 0.5


class Gossips(WithContainers):
    stages: tuple[Stage, ...] = (Stage(2),)
    decay: Decay = Decay()

    @cached_property
    def period(self):
        return round(self.stages[0].steps * self.decay.rate) + len(self.edges)

    def worker(self, w):
        while True:
            yield from w.local_steps(self.period)
            w.x = yield from w.gossip(w.x)


def test_no_type_keeps_the_rules_from_being_checked_before_the_run():
    scenario = gossim.load({**BASE, "arms": [Gossips]}).override({"network.loss": 0.2})
    assert "timeout_s" in " ".join(scenario.warnings)


class Listed(ALGORITHMS["dpsgd"]):
    milestones: list[int] = Field(default_factory=list)


def test_a_subclass_with_a_list_gets_the_timeout_that_averaging_needs():
    results = [gossim.average([1, 2, 9], "ring", 6, kind, network={"loss": 0.2}) for kind in (Listed, "dpsgd")]
    assert results[0].probes["consensus_distance"].tolist() == results[1].probes["consensus_distance"].tolist()


class WithFunction(WithContainers):
    rule: Callable = load


def test_a_field_that_cannot_be_stored_is_named():
    with pytest.raises(gossim.InputError, match=r"algorithm\.rule: this function cannot be stored"):
        gossim.run({**BASE, "arms": [WithFunction]}, quiet=True)
