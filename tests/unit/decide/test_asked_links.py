"""The links that are simulated for matrices, tests of single links, and `--what-if`."""

from pathlib import Path

import pytest

from gossim import InputError, Scenario
from gossim.cluster.network.latency import latency_s
from gossim.cluster.network.link_rates import LinkRates
from gossim.decide.advice.inputs.options import Options
from gossim.decide.advice.inputs.parse import ask
from gossim.decide.advice.inputs.what_if import changed_sections
from support import logs

RUN = {"until": {"time_s": 1}, "probe": {"every_s": 1}, "arms": {"a": {"algorithm": {"name": "allreduce"}}}}


def links(files=None, what_if=None, step_logs=(), **options):
    """Return the latency in ms and the rate in MB/s from worker 0 to each other worker."""
    for name, text in (files or {}).items():
        Path(name).write_text(text)
    question = ask(Options(step_logs, **{"step_time": 1, "model_size": 1000} | options), Path("out"), what_if)
    question.save()
    sections = changed_sections(question.sections, Scenario.parse(question.sections | RUN), what_if or {})
    arm = Scenario.parse(sections | RUN).arms["a"]
    rates = LinkRates(arm.network.bandwidth_bytes_per_s)
    return [
        (round(1e3 * latency_s(arm.network.latency_s, 0, other, 0), 6), round(rates.one(0, other) / 1e6, 6))
        for other in range(1, arm.workers)
    ]


MATRICES = {"l.csv": "ms,a,b,c\na,0,5,40\nb,5,0,20\nc,40,20,0\n", "b.csv": "MB/s,c,a,b\nc,0,1,3\na,1,0,2\nb,3,2,0\n"}
BOTH = {"latency": "l.csv", "bandwidth": "b.csv"}


def test_matrices_are_joined_by_label_and_cut_to_the_machines_of_the_log(folder):
    assert links(MATRICES, **BOTH) == [(5, 2), (40, 1)]
    Path("log.csv").write_text("machine,seconds\nc,1\nb,1\n")
    question = ask(Options(["log.csv"], model_size=1, **BOTH), Path("out"))
    assert question.machines == ["b", "c"]
    question.save()
    network = Scenario.parse(question.sections | RUN).arms["a"].network
    assert (network.latency_s.between(0, 1, 0), network.bandwidth_bytes_per_s.between(0, 1)) == (0.02, 3e6)


def test_tests_of_all_pairs_give_a_matrix(folder):
    pairs = {(1, 2): 8, (3, 1): 16, (2, 3): 80}
    ends = {f"192.0.2.{a} 192.0.2.{b}": value for (a, b), value in pairs.items()}
    pings = "".join(logs.ping(ms, source=pair.split()[0], target=pair.split()[1]) for pair, ms in ends.items())
    rates = {
        f"{n}.txt": logs.iperf(f"{rate} Mbits/sec", "1 Gbits/sec", *pair.split())
        for n, (pair, rate) in enumerate(ends.items())
    }
    files = {"ping.txt": pings, **rates}
    assert links(files, latency="ping.txt", bandwidth=[*rates]) == [(4, 1), (8, 2)]
    assert links(files, latency="ping.txt", bandwidth=[*rates], workers=2) == [(40, 1)]


@pytest.mark.parametrize(
    "options",
    [
        BOTH,
        {"places": "us=2,europe=1"},
        {"places": "us=2,europe=1", "bandwidth": "within=8Gbit/s", "latency": "between=2ms"},
        {"workers": 2, "latency": {"regions": [[0], [1]], "within_s": 0, "between_s": "3ms"}, "bandwidth": "1MB/s"},
        {"workers": 2, "latency": "1ms", "bandwidth": {"up": [1e6, 2e6], "down": None}},
    ],
)
def test_a_factor_multiplies_every_link(folder, options):
    doubled = links(MATRICES, {"network.latency_s*": 0.5, "bandwidth*": 2}, **options)
    assert doubled == [(latency / 2, rate * 2) for latency, rate in links(MATRICES, **options)]


def test_links_are_stated_by_place_and_follow_a_change_of_the_places(folder):
    stated = {"places": "europe=1,us=2", "bandwidth": "within=8Gbit/s", "latency": "within=1ms, between=40ms"}
    near, far = (1, 1000), (40, 26.25)
    assert links(**stated) == [near, far]
    assert links(what_if={"network.places.us": 3}, **stated) == [near, near, far]


@pytest.mark.parametrize(
    ("options", "premise", "warnings"),
    [
        ({}, "links of 6.8 Gbit/s within a place and 210 Mbit/s between places", 2),
        ({"bandwidth": "between=1Gbit/s", "latency": 0}, "links of 6.8 Gbit/s within a place", 1),
        ({"bandwidth": "1Gbit/s", "latency": "between=9ms"}, "a latency of 330 µs within a place", 1),
        ({"bandwidth": "within=9Gbit/s,between=1Gbit/s", "latency": "1ms"}, "", 0),
    ],
)
def test_every_assumed_link_is_stated(folder, options, premise, warnings):
    request = ask(Options(step_time=1, model_size="1MB", places="us=2,europe=2", **options), Path("out"))
    assert (request.premise, len(request.understood.warnings)) == (premise, warnings)


@pytest.mark.parametrize(
    ("places", "bandwidth", "words"),
    [
        (None, "within=1Gbit/s", "need the places"),
        ("us=2", "withn=1Gbit/s", "must be one of within"),
        ("us=2", "within=400", "needs a value with a unit"),
        ("us=2,europe=1,asia=1", "within=1Gbit/s", "between is needed too"),
    ],
)
def test_incomplete_links_of_places_are_rejected(folder, places, bandwidth, words):
    with pytest.raises(InputError, match=words):
        ask(Options(step_time=1, model_size="1MB", places=places, bandwidth=bandwidth), Path("out"))


def test_a_factor_multiplies_the_workers_in_places(folder):
    near, far = (0.33, 850), (51.55, 26.25)
    assert links(what_if={"network.places*": 2}, places="us=1,europe=1") == [near, far, far]
    assert links(what_if={"network.places.europe*": 2}, places="us=1,europe=1") == [far, far]


@pytest.mark.parametrize(
    ("latencies", "bandwidths", "within"),
    [
        ("ms,b,a,c\nb,0,7,9\na,5,0,9\nc,9,9,0\n", "MB/s,a,c,b\na,-,4,2\nc,1,-,1\nb,3,1,-\n", (0, 4)),
        ("ms,b,a\nb,0.2,7\na,5,0.1\n", "MB/s\n80,3\n2,90\n", (0.1, 90)),
    ],
)
def test_ranks_that_share_a_host_have_its_links(folder, latencies, bandwidths, within):
    Path("l.csv").write_text(latencies)
    Path("b.csv").write_text(bandwidths)
    Path("log.csv").write_text("rank,host,seconds\n0,a,1\n1,b,1\n2,a,1\n3,b,1\n")
    question = ask(Options(["log.csv"], model_size=1, **BOTH), Path("out"))
    question.save()
    network = Scenario.parse(question.sections | RUN).arms["a"].network

    def link(sender, receiver):
        latency_ms = 1e3 * network.latency_s.between(sender, receiver, 0)
        return pytest.approx((latency_ms, network.bandwidth_bytes_per_s.between(sender, receiver) / 1e6))

    assert [link(0, 1), link(0, 2), link(2, 3), link(3, 0)] == [(5, 2), within, (5, 2), (7, 3)]
    assert "between ranks on one host" in str(question.understood.general_warnings)


@pytest.mark.parametrize("key", ["step_time", "compute.time_s"])
def test_a_new_step_time_allows_more_workers_than_the_log_has(folder, key):
    log = {"steps.csv": "rank,step_time_s\n" + 30 * "0,0.1\n1,0.2\n"}
    options = {"step_time": None, "step_logs": ["steps.csv"], "latency": "1ms", "bandwidth": "1MB/s"}
    assert len(links(log, {"workers": 4, key: 0.3}, **options)) == 3
    with pytest.raises(InputError, match="needs 4 workers, but the log has 2"):
        links(log, {"workers": 4}, **options)
