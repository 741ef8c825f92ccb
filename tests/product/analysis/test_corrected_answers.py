"""Overloads, warnings, units and gossip rounds are reported as they happened."""

import pytest

import gossim
from gossim.algorithms import ALGORITHMS
from support.commands import gossim_command

TIMING = {"workers": 4, "until": {"time_s": 3}, "problem": "none", "compute": {"time_s": 0.1}}
AVERAGING = {"workers": 5, "until": {"steps": 4}, "problem": "average", "topology": "ring"}


def screen(results):
    return " ".join(str(results).split())


def test_one_overloaded_uplink_is_found_among_many():
    bandwidth = {"up": [1.25e9] * 15 + [1.25e6], "down": 1.25e9}
    network = {"latency_s": 0.001, "message_bytes": 1e7, "bandwidth_bytes_per_s": bandwidth}
    arms = [{"name": "gosgd_push", "push_probability": 1}]
    results = gossim.run(TIMING | {"workers": 16, "network": network, "arms": arms}, quiet=True)
    assert "30 of the 30 messages from node 15 have not arrived" in results.diagnosis()["text"][0]


def test_lost_messages_are_no_backlog_unless_the_run_has_no_record_of_its_queues():
    network = {"latency_s": "1ms", "bandwidth_bytes_per_s": "1Gbit/s", "message_bytes": "100MB", "loss": 0.2}
    scenario = TIMING | {"until": {"time_s": 30}, "repeats": 3, "topology": "ring", "network": network}
    results = gossim.run(scenario | {"arms": [{"name": "dpsgd", "timeout_s": 0.2}]}, quiet=True)
    assert results.diagnosis().empty

    for entry in results.manifest["runs"]:
        entry.pop("backlog", None)
        entry["warnings"] = ["the uplink of worker 0 was given more than it can carry"]
        entry.pop("warning_kinds", None)
    assert list(results.diagnosis()["kind"]) == ["overloaded_link"]


class Watchful(gossim.Algorithm):
    count: int = 2
    by_chance: bool = False

    def worker(self, w):
        if w.index == 0:
            for number in range(self.count):
                w.warn(f"deadline {w.rng.integers(10**6) if self.by_chance else number} was missed")
        while True:
            yield from w.local_steps(1)


def test_warnings_that_differ_in_a_number_are_shown_up_to_a_limit():
    shown = screen(gossim.run(AVERAGING | {"arms": [Watchful(count=5)], "repeats": 2}, quiet=True))
    assert [number for number in range(5) if f"deadline {number} was missed" in shown] == [0, 1, 2]
    assert "2 more warnings like these" in shown
    assert "in seed" not in shown


def test_a_warning_that_differs_between_seeds_names_its_seed():
    shown = screen(gossim.run(AVERAGING | {"arms": [Watchful(count=1, by_chance=True)], "repeats": 2}, quiet=True))
    assert shown.count("was missed") == 2
    assert "(first in seed 0)" in shown
    assert "(first in seed 1)" in shown


def test_a_command_prints_each_warning_once(folder):
    (folder / "mine.yaml").write_text(gossim.load(AVERAGING | {"arms": [Watchful]}).to_yaml())
    done = gossim_command("run", "mine.yaml", "--jobs=1", "--no-figures", cwd=folder)
    printed = " ".join((done.stderr + done.stdout).split())
    assert [printed.count(f"deadline {number} was missed") for number in range(2)] == [1, 1]


class Named(gossim.Algorithm):
    gossip_rounds: int = 60

    def worker(self, w):
        while True:
            yield from w.local_steps(1)


class Ignoring(ALGORITHMS["dpsgd"]):
    def worker(self, w):
        while True:
            yield from w.local_steps(1)
            w.x = yield from w.gossip(w.x)


class Repeating(ALGORITHMS["dpsgd"]):
    def worker(self, w):
        while True:
            yield from w.local_steps(1)
            for _ in range(self.gossip_rounds):
                w.x = yield from w.gossip(w.x)


class Inheriting(ALGORITHMS["dpsgd"]):
    pass


@pytest.mark.parametrize(
    ("kind", "rounds", "is_warned"),
    [(Named, 1, False), (Ignoring, 3, True), (Repeating, 3, False), (Inheriting, 3, False)],
)
def test_only_an_algorithm_that_declares_its_rounds_has_them(kind, rounds, is_warned):
    scenario = gossim.load(AVERAGING | {"arms": {"mine": kind(gossip_rounds=3)}})
    assert scenario.arms["mine"].gossip_rounds == rounds
    (entry,) = gossim.run(scenario.override({"until": {"steps": 8}})).manifest["runs"]
    assert any("not 3 times; `gossip_rounds`" in warning for warning in entry.get("warnings", [])) == is_warned


@pytest.mark.system
@pytest.mark.parametrize(
    ("values", "expected"),
    [
        (["1MB/s", "25MB/s", "100MB/s"], "1 MB/s, 25 MB/s and 100 MB/s"),
        (["100Mbit/s", "800Mbit/s", "1Gbit/s"], "100 Mbit/s, 800 Mbit/s and 1 Gbit/s"),
    ],
)
@pytest.mark.parametrize("arms", [["allreduce"], ["allreduce", "dpsgd"]])
def test_the_values_of_a_key_share_their_unit(values, expected, arms):
    scenario = TIMING | {"network": {"latency_s": 0, "message_bytes": "1MB"}, "arms": arms}
    results = gossim.run(scenario, vary={"network.bandwidth_bytes_per_s": values}, quiet=True)
    labels = expected.replace(" and", ",").split(", ")
    assert all(label in screen(results) for label in labels)
    assert ("bit/s" in screen(results)) != ("B/s" in screen(results))
    if len(arms) == 1:
        axis = results.plot("trends").axes[0].xaxis
        assert [label.get_text() for label in axis.get_ticklabels()] == labels


def test_a_varied_run_says_that_its_probes_can_hide_a_far_worker():
    model = {"name": "quadratic", "dim": 2, "gradient_noise": 0, "optimum": [[0, 0]] * 3 + [[9, 9]]}
    scenario = {
        "workers": 4,
        "until": {"steps": 200},
        "problem": {"model": model},
        "optimizer": {"learning_rate": 0.05},
    }
    scenario |= {"probe": {"every_s": 10}, "arms": [{"name": "local_sgd", "period": 5}]}
    results = gossim.run(scenario, vary={"arms.local_sgd.algorithm.period": [5, 10]}, quiet=True)
    assert "distances of single workers" in screen(results.with_metric("mean_consensus_distance"))
    assert "distances of single workers" not in screen(results)


@pytest.mark.parametrize(
    ("changes", "error"),
    [
        (
            {"arms": [{"name": "allreduce", "error_feedback": True}]},
            "share of the error that is fed back; 1 switches it on",
        ),
        ({"arms": [{"name": "osgp", "overlap": True}]}, "steps that an exchange may overlap; 1 switches it on"),
        ({"topology": "random_matching", "arms": ["dpsgd"]}, "redrawn_regular"),
    ],
)
def test_an_error_says_what_was_meant(changes, error):
    with pytest.raises(gossim.InputError, match=error):
        gossim.load(AVERAGING | changes)


def test_the_speeds_within_sections_share_their_unit():
    values = [{"up": up, "down": 3e8} for up in (2e6, 1.25e8)]
    scenario = TIMING | {"arms": ["dpsgd"], "network": {"message_bytes": 1000}}
    results = gossim.sweep(scenario, {"network.bandwidth_bytes_per_s": values}, jobs=1, quiet=True)
    assert "125 MB/s" in screen(results)
    assert "bit/s" not in screen(results)
