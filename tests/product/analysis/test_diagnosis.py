"""A run says what went wrong in it, wherever its results are shown. A healthy run says nothing."""

from __future__ import annotations

import json
from contextlib import suppress

import pytest
from matplotlib.text import Text

import gossim
from support.commands import gossim_command
from support.drawing import only
from support.on_vectors import algorithm_of
from support.scenarios import DIGITS, scenario

pytestmark = pytest.mark.system

CLUSTER = {
    "compute": {"time_s": 1},
    "network": {"latency_s": 0.05, "bandwidth_bytes_per_s": None},
    "until": {"time_s": 100},
    "probe": {"every_s": 5},
}


def findings(algorithm, **sections):
    """Return the text of each kind of finding."""
    try:
        results = gossim.run(scenario(algorithm=algorithm, **CLUSTER | sections), quiet=True)
    except gossim.RunError as error:
        results = error.results
    return results.diagnosis().set_index("kind")["text"].to_dict()


def skips_the_mean(w):
    while True:
        w.step((yield from w.compute_gradient()))
        if w.index != 0:
            w.x = yield from w.all_mean(w.x)


def stops_gossiping(w):
    while True:
        w.step((yield from w.compute_gradient()))
        if w.index != 2 or w.steps < 60:
            w.x = yield from w.gossip(w.x)


def waits_for_news(w):
    while w.index == 3:
        yield w.news()
    yield from w.local_steps()


def polls(w):
    yield from w.compute_gradient()
    while w.index == 1 and not w.receive():
        yield w.wait(0.1)
    yield from w.local_steps()


def polls_for_news(w):
    yield from w.compute_gradient()
    while w.index and not w.receive():
        yield w.news() | w.wait(1)
    yield from w.local_steps()


STALLS = {
    polls_for_news: "workers 1, 2, 3 made no progress from 1 s on, waiting for a message (at ",
    skips_the_mean: "workers 1, 2, 3 made no progress from 1 s on, waiting for worker 0 to join an all-reduce (at ",
    stops_gossiping: "workers 0, 1, 3 made no progress from 63 s on, waiting for this round's message from worker 2",
    waits_for_news: "worker 3 made no progress from 0 s on, waiting for a message (at ",
    polls: "worker 1 made no progress from 1 s on, waiting (at test_diagnosis.py, line ",
}


@pytest.mark.parametrize("problem", [{}, {"problem": "none"}], ids=["training", "timing"])
@pytest.mark.parametrize("worker", STALLS)
def test_stalled_workers_are_named_with_what_they_wait_for(worker, problem):
    network = CLUSTER["network"] | {"message_bytes": 8}
    found = findings(algorithm_of(worker), network=network, **problem)
    assert found["stalled"].startswith(STALLS[worker])


def test_a_worker_that_repeats_an_unanswered_request_has_stalled():
    def worker(w):
        while w.index and not (yield w.ask(0, "ignore", timeout_s=1)):
            pass
        yield from w.local_steps()

    found = findings(algorithm_of(worker, ignore=lambda self, node, message, reply: None))
    assert "waiting for a reply from worker 0" in found["stalled"]


def test_a_built_in_algorithm_that_waits_for_a_failed_worker_has_stalled():
    fault = {"name": "crash", "workers": [2], "at_s": 20.5, "back_after_s": 500, "parameters": "kept"}
    found = findings("allreduce", faults=[fault])
    assert "waiting for worker 2 (down) to join an all-reduce" in found["stalled"]


def test_the_crash_of_a_stalled_worker_does_not_hide_the_others():
    def worker(w):
        while True:
            yield from w.compute_gradient()
            if w.index or w.gradients < 5:
                yield from w.all_mean(w.x)

    found = findings(algorithm_of(worker), faults=[{"name": "crash", "workers": [2], "at_s": 50}])
    assert found["stalled"].startswith("workers 1, 3 made no progress")


def test_a_consensus_distance_that_grows_erratically_is_found():
    def worker(w):
        for step in range(100):
            yield from w.compute_gradient()
            w.x = w.x * 0 + w.index * 1.2**step * (100 if 85 < step < 92 else 1)

    assert "growing_distance" in findings(algorithm_of(worker))


def test_one_jump_after_rising_rounding_errors_is_no_growth():
    def worker(w):
        while True:
            yield from w.compute_gradient()
            w.x = w.x * 0 + w.index * (1 if w.steps > 97 else 1e-9 * w.steps)

    assert "growing_distance" not in findings(algorithm_of(worker))


def pushes_apart(w):
    while True:
        w.step((yield from w.compute_gradient()))
        w.x += 0.3 * (w.x - (yield from w.gossip(w.x)))


def test_a_growing_consensus_distance_is_found_before_it_overflows():
    assert findings(algorithm_of(pushes_apart), problem={"model": {"name": "noise", "dim": 3}}).keys() == {
        "growing_distance"
    }


def test_a_divergence_comes_with_the_lost_weight_that_caused_it():
    faults = [{"name": "crash", "workers": [2], "at_s": 6.5}]
    found = findings({"name": "sgp", "timeout_s": 0.1}, faults=faults, topology="ring")
    assert found.keys() == {"diverged", "growing_distance", "lost_weight"}


@pytest.mark.parametrize(
    ("probability", "sections", "cause"),
    [
        (1, {"network": CLUSTER["network"] | {"loss": 0.5}}, "messages were lost"),
        (1e-9, {"faults": [{"name": "crash", "workers": [2], "at_s": 6.5}]}, "workers failed"),
        (1, {"faults": [{"name": "crash", "workers": [2], "at_s": 6.5}]}, "messages were lost or workers failed"),
    ],
)
def test_lost_weight_is_not_blamed_on_what_did_not_happen(probability, sections, cause):
    found = findings({"name": "gosgd_push", "push_probability": probability}, **sections)
    assert found["lost_weight"].split(". ")[0].endswith(f"because {cause}")


SLOW = {"time_s": 1, "stragglers": [{"workers": [3], "factor": 4}]}
SHARDS = {"model": "logistic", "data": DIGITS | {"partition": {"name": "shards", "per_worker": 2}}, "batch_size": 2}


@pytest.mark.parametrize(
    ("algorithm", "sections"),
    [
        ({"name": "local_sgd", "period": 2, "clients_per_round": 4, "timeout_s": 1}, {}),
        ({"name": "allreduce", "timeout_s": 0.5}, {}),
        ({"name": "allreduce", "backup": 1, "compression": {"name": "quantize", "bits": 8}}, {"problem": SHARDS}),
    ],
    ids=["clients", "all-reduce", "backup with non-IID data and no shares"],
)
def test_workers_that_never_counted_are_named(algorithm, sections):
    assert findings(algorithm, compute=SLOW, **sections)["discarded_updates"].endswith("of worker 3 ever counted")


VERY_SLOW = {"time_s": 1, "stragglers": [{"workers": [3], "factor": 30}]}
RESET = {"name": "crash", "workers": [1], "at_s": 90, "back_after_s": 9.5, "parameters": "reset"}
HEALTHY = {
    "backup workers": ({"name": "allreduce", "backup": 1}, {"compute": SLOW}),
    "a very slow worker": ("allreduce", {"compute": VERY_SLOW}),
    "the first round": ({"name": "local_sgd", "period": 30}, {"compute": SLOW}),
    "clients that sit out": ({"name": "local_sgd", "period": 5, "clients_per_round": 1}, {"workers": 30}),
    "a late reset": ({"name": "dpsgd", "timeout_s": 1}, {"faults": [RESET]}),
    "a random walk": ("sgd", {"problem": {"model": {"name": "noise", "dim": 3}}}),
    "rare messages": ({"name": "gosgd_push", "push_probability": 0.002}, {}),
    "a warm-up": ("sgd", {"optimizer": {"learning_rate": 0.05, "schedule": {"name": "warmup", "over_steps": 100}}}),
}


@pytest.mark.parametrize("case", HEALTHY)
def test_a_healthy_run_has_no_findings(case):
    algorithm, sections = HEALTHY[case]
    assert findings(algorithm, **sections) == {}


class Stalls(gossim.Algorithm):
    def worker(self, w):
        yield from skips_the_mean(w)


class Fails(gossim.Algorithm):
    def worker(self, w):
        yield from w.local_steps(25)
        yield from w.all_mean(w.x if w.index else w.x.norm())


ARMS = {"dpsgd": {"algorithm": "dpsgd"}, "mine": {"algorithm": {"name": Stalls}}, "bad": {"algorithm": {"name": Fails}}}


def test_findings_are_in_the_log_the_verdicts_the_report_and_the_figures(tmp_path, caplog):
    with suppress(gossim.RunError):
        gossim.run(scenario(**CLUSTER, arms=ARMS, repeats=2), tmp_path / "run")
    assert "arm 'mine': workers 1, 2, 3 made no progress" in caplog.text
    results = gossim.Results.open(tmp_path / "run")
    assert results.diagnosis()[["arm", "kind", "seeds"]].values.tolist() == [
        ["mine", "stalled", (0, 1)],
        ["bad", "failed", (0, 1)],
    ]
    (verdict,) = [sentence for sentence in results.sentences() if "dpsgd" in sentence and "mine" in sentence]
    assert verdict.endswith("Caution: in mine, workers 1, 2, 3 stalled.")
    assert results.standings()["diagnosis"].to_dict() == {
        "dpsgd": "",
        "mine": "workers 1, 2, 3 stalled",
        "bad": "failed",
    }
    results.report(tmp_path / "report.html")
    section = (tmp_path / "report.html").read_text(encoding="utf-8").partition(">Diagnosis</h2>")[2][:1000]
    assert "made no progress" in section
    assert "passes a scalar to <code>w.all_mean</code>" in section
    with only("overview", "loss"):
        figures = results.plot()
    for figure in figures.values():
        texts = {" ".join(text.get_text().split()) for text in figure.findobj(Text)}
        assert {"dpsgd", "mine: workers 1, 2, 3 stalled", "bad: failed"} <= texts


@pytest.mark.parametrize("command", ["run", "sweep"])
def test_commands_print_the_diagnosis(command, tmp_path, caplog):
    data = scenario(**CLUSTER, algorithm={"name": "allreduce", "timeout_s": 0.5}).override({"compute": SLOW}).written()
    sweep = {"sweep": {"workers": [4]}} if command == "sweep" else {}
    (tmp_path / "late.yaml").write_text(json.dumps(data | sweep), encoding="utf-8")
    done = gossim_command(command, "late.yaml", "--jobs=1", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    assert " ".join((done.stdout + caplog.text).split()).count("no update of worker 3 ever counted") == 1
