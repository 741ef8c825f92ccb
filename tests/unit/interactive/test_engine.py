"""The playground's engine: its traces are exact, and `gossim run` repeats them."""

from __future__ import annotations

import itertools
import json
import re

import numpy as np
import pytest
import torch

import gossim
from gossim.base.files import yaml12
from gossim.interactive import trace as tracing
from gossim.interactive.engine import answer, to_json
from gossim.interactive.experiment import experiment_of
from gossim.interactive.lessons import Lesson
from gossim.interactive.request import Request
from gossim.problems.threads import threads_for_torch
from support.commands import ROOT
from support.playground import (
    LESSONS,
    STARTERS,
    alpha_sums,
    asked,
    assert_same_as_run,
    assert_same_probes,
    question,
    states,
    traced,
)
from support.slips import slips_of

pytestmark = pytest.mark.system

SHORT = {"duration": "10"}
CLICKS = [
    {"kind": "slow", "workers": [2], "from_s": 2.5, "until_s": 6},
    {"kind": "stop", "workers": [3], "from_s": 3.2, "until_s": 7},
    {"kind": "stop", "workers": [5], "from_s": 4},
    {"kind": "cut", "workers": [0, 1], "from_s": 2.5},
]
ARMS = [(name, arm) for name, lesson in LESSONS.items() for arm in lesson.definition["scenario"]["arms"]]


def in_lab(scenario, most_events=np.inf, **request):
    events = itertools.count()
    result = answer(
        Lesson.of(scenario), Request(lesson="scenario", **request), is_due=lambda: next(events) > most_events
    )
    assert "error" not in result, result["error"]
    return json.loads(to_json(result))


@pytest.mark.sample("push_sum-push_sum")
@pytest.mark.parametrize(("lesson", "arm"), ARMS)
def test_gossim_run_repeats_a_run_with_clicks(lesson: str, arm: str) -> None:
    values = {"latency": "0.2", "loss": "0.1"}
    known = {control.key for control in LESSONS[lesson].controls(arm)}
    clicks = [{"kind": "slow", "workers": [1], "from_s": 0.5, "until_s": 2}] if lesson == "pair" else CLICKS
    result = asked(lesson, arm=arm, seed=3, values={key: values[key] for key in known & set(values)}, clicks=clicks)
    assert "error" not in result, result["error"]
    assert_same_as_run(result)


@pytest.mark.parametrize("lesson", ["rounds", "push_sum"])
def test_a_click_leaves_the_past_unchanged(lesson: str) -> None:
    plain, clicked = (traced(lesson, values=SHORT, clicks=clicks)["probes"] for clicks in ([], CLICKS))
    for column in plain:
        assert plain[column][:3] == clicked[column][:3]
    assert plain != clicked


@pytest.mark.parametrize("algorithm", ["adpsgd", "dpsgd", "sgp", {"name": "gossip_pga", "period": 4}, "allreduce"])
@pytest.mark.parametrize("click", [CLICKS[2], CLICKS[3] | {"from_s": 4}], ids=["stop", "cut"])
def test_the_timeout_that_a_click_adds_outlasts_stragglers_and_jitter(algorithm, click) -> None:
    settings = {
        "workers": 6,
        "until": {"time_s": 6},
        "problem": {"model": {"name": "quadratic", "dim": 2, "gradient_noise": 1}},
        "optimizer": {"learning_rate": 0.05},
        "compute": {"time_s": 0.1, "stragglers": [{"workers": [2], "factor": 7}]},
        "network": {"latency_s": 0.01, "jitter_s": {"distribution": "expon", "scale": 0.05}},
        "probe": {"every_s": 0.5},
        "arms": [algorithm],
    }
    scenario = gossim.Scenario.parse(settings)
    plain, clicked = (in_lab(scenario, clicks=clicks)["trace"]["probes"] for clicks in ([], [click]))
    for column in plain:
        assert plain[column][:8] == clicked[column][:8]
    assert plain != clicked


def test_every_event_conserves_the_weight_and_the_weighted_sum() -> None:
    trace = traced("push_sum", values={"duration": "20", "loss": "0.2", "latency": "0.5"}, clicks=CLICKS)
    np.testing.assert_allclose(alpha_sums(trace), 1, atol=1e-14)
    held = (states(trace, "alpha") * states(trace, "x")[..., 0]).sum(axis=1)
    places = {"flying": set(), "lost": set()}
    for event, weighted_sum in zip(trace["events"], held[1:], strict=True):
        places["flying"] = (places["flying"] | set(event.get("sent", ()))) - set(event.get("merged", ()))
        places["flying"] -= set(event.get("lost", ()))
        places["lost"] |= set(event.get("lost", ()))
        flying, lost = ([trace["messages"][number] for number in numbers] for numbers in places.values())
        assert sum(message["alpha"] for message in flying) == pytest.approx(event["alpha_in_flight"], abs=1e-14)
        assert sum(message["alpha"] for message in lost) == pytest.approx(event["alpha_lost"], abs=1e-14)
        assert weighted_sum + sum(each["alpha"] * each["x"][0] for each in flying + lost) == pytest.approx(35)
    assert places["lost"]


@pytest.mark.parametrize("arm", ["allreduce", "rounds", "gossip"])
@pytest.mark.sample("gossip")
def test_the_terms_of_an_event_give_its_result(arm: str) -> None:
    trace = traced("straggler", arm=arm, values={"duration": "15"})
    changes = [change for event in trace["events"] for change in event["nodes"]]
    assert len(changes) > 50
    for change in changes:
        total = sum(term["factor"] * np.array(term["x"]) for term in change["terms"])
        np.testing.assert_allclose(total, change["x"], atol=1e-12)
        assert all({"node", "message", "gradient"} & set(term) for term in change["terms"])


@pytest.mark.parametrize(
    ("lesson", "arm", "starter", "values"),
    [
        ("straggler", "gossip", "gosgd_push", {"duration": "15", "p": "0.5"}),
        ("push_sum", "pull", "gosgd_pull", {"duration": "20", "p": "0.5"}),
        ("straggler", "allreduce", "allreduce", {"duration": "15"}),
        ("straggler", "allreduce", "allreduce", {"duration": "15", "backup": "1"}),
        ("straggler", "rounds", "dpsgd", {"duration": "15"}),
        ("faults", "rounds", "dpsgd", {"duration": "20", "aggregate": "median", "loss": "0.2"}),
    ],
)
@pytest.mark.parametrize("click", [None, {"kind": "stop", "workers": [3]}, {"kind": "cut", "workers": [0, 1]}])
def test_the_starter_code_is_the_built_in_algorithm(lesson, arm, starter, values, click) -> None:
    request = {"arm": arm, "values": values, "clicks": [click | {"from_s": 5.5, "until_s": 12.5}] if click else []}
    built_in, edited = (asked(lesson, code, **request) for code in (None, STARTERS[starter]))
    assert_same_probes(edited["trace"], built_in["trace"])
    assert edited["notes"] == built_in["notes"]


def test_a_note_names_a_setting_that_the_code_cannot_take() -> None:
    answer = asked(
        "straggler", STARTERS["gosgd_push"], arm="rounds", clicks=[{"kind": "stop", "workers": [3], "from_s": 5}]
    )
    assert answer["notes"] == ["The code has no field timeout_s, so it runs without this setting."]


@pytest.mark.parametrize(
    ("old", "new", "line", "message"),
    [
        ("w.step(g)", "w.step(g", 10, "SyntaxError"),
        ("w.step(g)", "w.step(h)", 10, "'h' is not defined"),
        ("w.random_peer()", "99", 14, "the peer must be an index"),
        (", alpha=w.alpha", "", 16, "TypeError"),
        ("weighted = True", "raise SystemExit", 4, "SystemExit"),
        ("gossim.Algorithm", "", None, "must define a subclass"),
        ("yield from", "yield", 9, "write `yield from w.compute_gradient()`"),
        ("yield from w.compute_gradient()", "0", 7, "`worker` must yield"),
        ("def worker", "def work", 7, "needs a method `worker(self, w)`"),
        ("(self, w)", "(w)", 7, "write `def worker(self, w)`"),
        ("w.step(g)", "reply = w.pull(w.random_peer())\n            reply.alpha", 10, "write `yield` before it"),
        ("w.step(g)", "w.x = w.gossip(w.x, wait=False)", 10, "get its result with `yield from`"),
        ("w.step(g)", "self.rest(w)\n    def rest(self, w):\n            yield", 10, "`yield from self.rest(…)`"),
        ("w.step(g)", "w.stepp(g)", 10, "`w` has no attribute 'stepp'; did you mean 'step'?"),
        ("w.step(g)", "self.count = 1", 10, "keep their state in local variables"),
        ("weighted = True", "name = 'mine'", 4, "write `name: str = 'mine'`"),
        ("weighted = True", "weigted = True", 4, "did you mean 'weighted'?"),
        ("float", "flaot", 5, "did you mean 'float'?"),  # codespell:ignore
        ("w.x +=", "w.X =", 18, "did you mean 'x'?"),
        ("w.step(g)", "w.rond = 1", 10, "did you mean 'round'?"),
        ("w.step(g)", "yield", 10, "`yield` needs something to wait for"),
        ("w.step(g)", "yield g", 10, "delete `yield`"),
        ("g = yield from w.compute_gradient()", "w.step(w.compute_gradient())", 9, "write `yield from` before it"),
        ("w.random_peer()", "w.random_peer", 13, "write `w.random_peer()`"),
        ("import gossim", "import scipy.none", 1, "but not PyTorch or SciPy"),
        ("weighted = True", "period: int", 4, "period: is required"),
        ("weighted = True", "period: type('Odd', (), {})", 3, "needs a plain type"),
    ],
)
def test_an_error_names_the_line_of_the_code(old: str, new: str, line: int | None, message: str) -> None:
    error = asked("push_sum", STARTERS["gosgd_push"].replace(old, new), values=SHORT)["error"]
    assert message in error["message"]
    assert error["line"] == line
    assert not re.search("my_algorithm|Checked|[Pp]ydantic|validation error", error["message"])


RUNS_OF_STARTERS = {
    "gosgd_push": ("push_sum", {"arm": "push_sum", "values": SHORT}),
    "gosgd_pull": ("push_sum", {"arm": "pull", "values": SHORT}),
    "dpsgd": ("rounds", {"arm": "rounds", "values": SHORT}),
    "allreduce": ("straggler", {"arm": "allreduce", "values": {"duration": "15"}}),
}


@pytest.mark.parametrize("starter", RUNS_OF_STARTERS)
def test_every_slip_of_one_token_gets_its_line_or_changes_nothing(starter: str) -> None:
    """A misspelt definition fails where its name is used. The message then gives the definition's line."""
    lesson, request = RUNS_OF_STARTERS[starter]
    intact = traced(lesson, STARTERS[starter], **request)
    slips = list(slips_of(STARTERS[starter]))
    assert len(slips) > 30

    for slip in slips:
        answer = asked(lesson, slip.code, **request)
        if "error" not in answer:
            assert answer["trace"]["probes"] == intact["probes"], slip.text
            continue
        message = answer["error"]["message"]
        assert answer["error"]["line"] == slip.line or f"from line {slip.line}?" in message, (slip.text, message)
        assert not re.search(r"my_algorithm|Checked|[Pp]ydantic|\.py| at 0x|TypeError", message), (slip.text, message)


def test_a_loop_in_which_no_time_passes_ends(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tracing, "MAX_CLOCK_STEPS", 100)
    result = asked(
        "rounds", STARTERS["dpsgd"].replace("while True:", "while True:\n            yield w.wait(0); continue")
    )
    assert result["notes"] == ["This is only the first 0 s of the run; gossim run completes it."]


@pytest.mark.parametrize(
    ("request_", "message"),
    [
        ({"values": {"workers": "1e9"}}, "workers = 1e9: is not an option"),
        ({"values": {"graph": "os:system"}}, "graph = os:system: is not an option"),
        ({"values": {"grph": "ring"}}, "there is no such control; did you mean 'graph'?"),
        ({"values": {"graph": "hypercube", "workers": "6"}}, "power of"),
        ({"arm": "round"}, "there is no such arm"),
        ({"seed": -1}, "seed: "),
        ({"clicks": [{"kind": "slow", "workers": [8], "from_s": 0}]}, "must be one worker from 0 to 7"),
        ({"clicks": [{"kind": "cut", "workers": [1, 1], "from_s": 0}]}, "must be two workers"),
        ({"clicks": [{"kind": "stop", "workers": [1], "from_s": 2, "until_s": 1}]}, "back_after_s"),
    ],
)
def test_a_bad_request_gets_an_error(request_: dict, message: str) -> None:
    result = asked("rounds", **request_)
    assert message in result["error"]["message"]
    assert "trace" not in result


def test_a_network_is_shown_by_a_projection_and_measured_as_in_a_run() -> None:
    scenario = gossim.load("straggler").override({"until.time_s": 1, "probe.every_s": 0.5, "dtype": "float64"})
    result = in_lab(scenario, values={"workers": "4", "p": "0.5"})
    assert result["trace"]["dim"] > 1000
    assert states(result["trace"], "x").shape[1:] == (4, 1)
    assert yaml12.read(result["scenario"])["compute"]["stragglers"] == [{"workers": [3], "factor": 5}]
    assert_same_as_run(result)


@pytest.mark.slow
@pytest.mark.parametrize("algorithm", ["{name: gossip_pga, period: 4}", "{name: dpsgd}"])
def test_an_algorithm_gets_the_timeout_that_a_click_needs(algorithm: str) -> None:
    data = LESSONS["sgd"].definition["scenario"] | {"arms": {"only": {"algorithm": yaml12.read(algorithm)}}}
    result = in_lab(gossim.Scenario.parse(data, "test"), clicks=[CLICKS[2]])
    assert "goes on without a missing message" in result["notes"][0]
    assert_same_as_run(result)


def test_a_large_cluster_is_reduced_with_a_note() -> None:
    result = in_lab(gossim.load("averaging").override({"workers": 1000, "until.time_s": 1}), arm="push_sum")
    assert result["trace"]["workers"] == 256
    assert result["notes"] == ["This run has 256 of the scenario's 1,000 workers."]


@pytest.mark.sample("continents", "stuck_worker")
@pytest.mark.parametrize("name", ["continents", "slow_link", "two_regions", "regression", "own_models", "stuck_worker"])
def test_every_control_of_a_shipped_scenario_can_be_moved_to_its_end(name: str) -> None:
    lesson = Lesson.of(gossim.load(name))
    for arm in lesson.scenario.arms:
        controls = lesson.controls(arm)
        assert controls
        for control in controls:
            request = Request(lesson="scenario", values={control.key: control.options[-1].value})
            experiment_of(lesson.scenario, arm, controls, request)


@pytest.mark.parametrize("topology", ["ring", {"name": "ring"}, None])
def test_the_weights_can_be_chosen_however_the_topology_is_written(topology: str | dict | None) -> None:
    written = LESSONS["rounds"].scenario.written()
    del written["topology"]
    scenario = gossim.Scenario.parse(written if topology is None else written | {"topology": topology})
    result = in_lab(scenario, values={"weights": "0.1", **SHORT})
    assert yaml12.read(result["scenario"])["topology"]["mixing"] == 0.1


def test_workers_are_fixed_only_in_arms_that_list_a_bandwidth_for_each() -> None:
    lesson = Lesson.of(gossim.load("slow_link"))
    assert "workers" not in {control.key for control in lesson.controls("gosgd_push")}
    assert "workers" in {control.key for control in lesson.controls("push_fast_link")}


@pytest.mark.slow
@pytest.mark.parametrize(("lesson", "arm"), ARMS)
def test_every_option_of_every_control_runs(lesson: str, arm: str) -> None:
    short = {
        control.key: control.options[0].value for control in LESSONS[lesson].controls(arm) if control.key == "duration"
    }
    shortest_s = 3 if lesson == "pair" else 10  # that lesson begins with a single message
    for control in LESSONS[lesson].controls(arm):
        for option in control.options:
            assert traced(lesson, arm=arm, values={**short, control.key: option.value})["end_s"] >= shortest_s


@pytest.mark.slow
@pytest.mark.parametrize("name", ["averaging", "straggler", "crash_and_return"])
def test_the_lab_shows_every_arm_of_a_shipped_scenario(name: str) -> None:
    scenario = gossim.load(ROOT / "scenarios" / f"{name}.yaml")
    for arm in scenario.arms:
        assert in_lab(scenario, most_events=300, arm=arm)["trace"]["probes"]["time_s"]


def test_an_algorithm_without_starter_code_shows_no_other_code() -> None:
    lesson = Lesson.of(LESSONS["rounds"].scenario.override({"arms.rounds.algorithm": {"name": "adpsgd"}}))
    assert all(line.startswith("#") for line in STARTERS[lesson.starter("rounds")].splitlines())


def test_a_small_network_trains_on_one_thread() -> None:
    threads = []

    def is_due() -> bool:
        threads.append(torch.get_num_threads())
        return True

    with threads_for_torch(2):
        answer(Lesson.of(gossim.load("straggler")), Request(lesson="scenario"), is_due=is_due)
    assert threads == [1]


@pytest.mark.parametrize(
    ("links", "clause"), [([[0, 7]], "the link 0–7 was cut"), ([[0, 7], [3, 4]], "the links 0–7 and 3–4 were cut")]
)
def test_an_exported_run_names_its_cut_links(links: list[list[int]], clause: str) -> None:
    result = asked("rounds", values=SHORT, clicks=[{"kind": "cut", "workers": link, "from_s": 5} for link in links])
    screen = str(gossim.run(yaml12.read(result["scenario"]), quiet=True))
    assert clause in " ".join(screen.split())


def test_the_export_of_a_lasting_cut_keeps_the_mean_and_has_no_warning_about_it() -> None:
    task = question("rounds", 4)
    answer = asked("rounds", values=task["start"]["values"], clicks=task["change"]["clicks"])
    results = gossim.run(yaml12.read(answer["scenario"]), quiet=True)
    assert results.scenario.warnings == []
    assert results.values()[-1].mean() == pytest.approx(35, abs=1e-9)
