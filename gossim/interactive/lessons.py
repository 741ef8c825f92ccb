"""The lessons of the page. `lessons.yaml` holds their scenarios and questions, and `starters/` the editor's code."""

from __future__ import annotations

import inspect
import re
from functools import cached_property
from importlib.resources import files
from typing import Any

from ..algorithms import Worker
from ..base.files import yaml12
from ..scenario.scenario import Scenario
from .controls import Control, Option, controls_of
from .experiment import can_change
from .plane import runs_in_numpy

PACKAGE = files(__package__)

OWN_SCENARIO = "scenario"
"""The name of the lesson without questions in which `gossim lab` shows the user's scenario."""

SHOWN_KEYS = ("name", "tab", "title", "text", "summary", "explore", "axes")

STARTERS = ("gosgd_push", "gosgd_pull", "dpsgd", "allreduce")
"""The algorithms that the editor offers, written with vectors. All others start with `BLANK`."""

BLANK = "blank"

CALLS = (
    "w.x",
    "g = yield from w.compute_gradient()",
    "w.step(g)",
    "yield from w.local_steps(count)",
    "v = yield from w.gossip(v)",
    "v = yield from w.all_mean(v)",
    "w.neighbours()",
    "w.random_peer()",
    "w.send(peer, v, alpha=share)",
    "w.receive()",
    "w.push(peer)",
    "w.merge(message)",
    "w.zeros()",
    "yield w.wait(seconds)",
    "w.print(v)",
)
"""The methods that the editor lists, as they are called."""


class Lesson:
    """A scenario, the controls that the page shows for it, and questions about it.

    Args:
        definition: One entry of `lessons.yaml`, whose header describes the keys.
        scenario: The scenario of the definition, if it has been parsed already.
    """

    def __init__(self, definition: dict[str, Any], scenario: Scenario | None = None):
        self.definition = definition
        self.name: str = definition["name"]
        self._scenario = scenario
        self._changeable: dict[tuple[str, str], bool] = {}

    @classmethod
    def of(cls, scenario: Scenario) -> Lesson:
        """Return a lesson that offers every control of a scenario, and asks no questions."""
        title = scenario.title or "Your scenario"
        definition = {"name": OWN_SCENARIO, "tab": "Scenario", "title": title, "scenario": scenario.written()}
        return cls(definition, scenario)

    @cached_property
    def scenario(self) -> Scenario:
        return self._scenario or Scenario.parse(self.definition["scenario"], self.name)

    def controls(self, arm: str) -> list[Control]:
        """Return the controls of an arm: the standard ones that the lesson lists, and then its own menus.

        A lesson without such a list has all the controls that its scenario allows.
        """
        listed = self.definition.get("controls")
        standard = controls_of(self.scenario.arms[arm])
        if listed is None:
            controls = [each for each in standard if self._can_change(arm, each)]
        else:
            controls = [self._restricted(each) for each in standard if each.key in listed]
        for menu in self.definition.get("menus", ()):
            options = []
            for each in menu["options"]:
                changes = each.get("changes", {}) | each.get("by_arm", {}).get(arm, {})
                options.append(Option(each["value"], each["label"], changes))
            controls.append(Control(menu["key"], menu["label"], options, options[0].value))
        return controls

    def _restricted(self, control: Control) -> Control:
        values = self.definition.get("options", {}).get(control.key)
        if values is None:
            return control
        return control._replace(options=[option for option in control.options if option.value in values])

    def _can_change(self, arm: str, control: Control) -> bool:
        if (arm, control.key) not in self._changeable:
            self._changeable[arm, control.key] = can_change(self.scenario, arm, control)
        return self._changeable[arm, control.key]

    def starter(self, arm: str) -> str:
        """Return the name of the code with which the editor starts for an arm."""
        algorithm = self.scenario.arms[arm].algorithm.name
        return algorithm if algorithm in STARTERS else BLANK

    def described(self) -> dict[str, Any]:
        """Return what the page needs to know. It has the `definition` only if the browser's engine can run it."""
        arms = self.scenario.arms
        is_portable = all(map(runs_in_numpy, arms.values())) and not self.scenario.own_code()
        runnable = {key: value for key, value in self.definition.items() if key != "questions"}
        return {
            **{key: self.definition.get(key) for key in SHOWN_KEYS},
            "subject": self.definition.get("subject", "cluster"),
            "seed": self.scenario.seed,
            "questions": self.definition.get("questions", []),
            "arms": [{"name": name, "starter": self.starter(name)} for name in arms],
            "definition": yaml12.write(runnable) if is_portable else None,
        }


def course() -> list[Lesson]:
    """Return the opening race, the lessons and the summary, followed by the races that only old links open."""
    return [Lesson(definition) for definition in yaml12.read((PACKAGE / "lessons.yaml").read_text(encoding="utf-8"))]


def starter_code() -> dict[str, str]:
    """Return the code with which the editor starts, by the name of the algorithm."""
    return {name: (PACKAGE / "starters" / f"{name}.txt").read_text(encoding="utf-8") for name in (*STARTERS, BLANK)}


def worker_methods() -> list[dict[str, str]]:
    """Return the editor's list of what a worker can do: the `call` of each, and the first line of its docstring."""
    methods = []
    for call in CALLS:
        (name,) = re.findall(r"\bw\.(\w+)", call)[:1]
        summary = (inspect.getdoc(getattr(Worker, name)) or "").split("\n\n")[0]
        methods.append({"call": call, "summary": " ".join(summary.replace("`", "").split())})
    return methods
