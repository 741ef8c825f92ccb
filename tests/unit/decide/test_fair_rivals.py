"""On an unreliable cluster, the controls and the entrants of a map or a ranking play by the same rules."""

import pytest

import gossim
from gossim.decide.map.entrants import GOSSIP, entrants_of
from gossim.decide.map.grid import cluster_of
from gossim.decide.ranking.rules import Rules
from gossim.scenario.controls.arms import with_controls
from gossim.scenario.controls.names import BASELINES
from gossim.scenario.disturbances import disturbances_of
from support.rankings import keep_benchmarks

pytestmark = [pytest.mark.system, pytest.mark.usefixtures("short_samples")]

HEARTBEAT = "heartbeat_timeout_s"
NETWORK = {"latency_s": 0.001, "bandwidth_bytes_per_s": 1e6, "sharing": "fair"}
CLUSTER = {
    "workers": 6,
    "until": {"time_s": 20},
    "problem": {"model": "logistic", "data": "digits", "batch_size": 8},
    "optimizer": {"learning_rate": 0.2},
    "compute": {"time_s": 0.1},
    "network": NETWORK,
    "probe": {"every_s": 1},
    "arms": {"push": {"algorithm": {"name": "gosgd_push", "push_probability": 1}}},
}
CRASH = [{"name": "crash", "workers": [2], "at_s": 2}]
SLOW = [{"workers": [-1], "factor": 4}]


def controlled(**sections):
    scenario, notes = with_controls(gossim.load(CLUSTER | sections))
    return scenario, " ".join(notes)


def steps_of(scenario):
    probes = gossim.run(scenario, gradients=False, quiet=True, jobs=1).probes
    return probes.pivot(index="time_s", columns="arm", values="gradient_steps")


@pytest.mark.parametrize(
    "stated", [{HEARTBEAT: 5}, {"arms": {"mine": {"algorithm": {"name": "allreduce", "timeout_s": 5}}}}]
)
def test_controls_wait_as_long_as_the_user_unless_they_have_a_backup(stated):
    scenario, _ = controlled(faults=CRASH, **stated)
    steps = steps_of(scenario)
    assert steps.loc[3, "sync_best"] == steps.loc[6, "sync_best"] < steps.loc[8, "sync_best"]
    assert steps.loc[3, "sync_backup"] < steps.loc[4, "sync_backup"]
    assert {arm.algorithm.timeout_s for name, arm in scenario.arms.items() if name in BASELINES} == {None}


def test_without_a_stated_delay_the_controls_give_theirs_and_gossip_entrants_share_it():
    scenario, notes = controlled(faults=CRASH)
    delay_s = scenario.arms["sync_best"].algorithm.timeout_s
    assert f"after only {delay_s:g} s" in notes
    assert HEARTBEAT in notes
    entrants = entrants_of(cluster_of(CLUSTER | {"faults": CRASH}, "test")).by_name
    assert {entrant.arm[HEARTBEAT] for entrant in entrants.values() if entrant.family == GOSSIP} == {delay_s}


def test_an_arm_without_failures_does_not_set_the_detector():
    healthy = {"algorithm": {"name": "allreduce", "timeout_s": 0.05}, "faults": []}
    scenario, _ = controlled(faults=CRASH, arms={"mine": {"algorithm": "allreduce", HEARTBEAT: 5}, "healthy": healthy})
    assert scenario.arms["sync_best"].heartbeat_timeout_s == 5


@pytest.mark.parametrize(("delay_s", "backup"), [(1, 1), (15, 2)])
@pytest.mark.parametrize("until", [{"time_s": 20}, {"gradient_steps": 1200}])
def test_backups_hide_a_crash_only_if_the_wait_would_cost_more(delay_s, backup, until):
    faults = [CRASH[0] | {"workers": [0, 1]}]
    compute = {"time_s": 0.1, "stragglers": SLOW}
    scenario, _ = controlled(faults=faults, compute=compute, heartbeat_timeout_s=delay_s, until=until)
    assert scenario.arms["sync_backup"].algorithm.backup == backup


def test_slow_links_lengthen_the_run_against_which_a_wait_is_weighed():
    network = NETWORK | {"message_bytes": 1_000_000}
    faults = [CRASH[0] | {"workers": [0, 1]}]
    scenario, _ = controlled(faults=faults, network=network, heartbeat_timeout_s=15, until={"gradient_steps": 1200})
    assert scenario.arms["sync_backup"].algorithm.backup == 1


def test_a_control_does_not_wait_for_the_workers_that_it_leaves_out():
    problem = CLUSTER["problem"] | {"data": {"name": "digits", "partition": {"name": "shards", "per_worker": 2}}}
    compute = {"time_s": 0.1, "stragglers": SLOW}
    scenario, _ = controlled(faults=CRASH, problem=problem, compute=compute, heartbeat_timeout_s=5)
    assert steps_of(scenario).loc[1, "sync_without_slow"] >= 5 * 8
    assert [each.label for each in disturbances_of(scenario.arms["sync_without_slow"])] == ["worker 2 is down"]


@pytest.mark.sample("0")
@pytest.mark.parametrize("seed", range(3))
def test_no_lucky_average_removes_a_rival(seed):
    scenario, _ = controlled(seed=seed, network=NETWORK | {"loss": 0.05, "resend": True})
    assert max(arm.accumulate for arm in scenario.arms.values()) > 1


@pytest.mark.parametrize(
    "trouble", [{"faults": CRASH}, {"network": NETWORK | {"jitter_s": {"distribution": "expon", "scale": 0.1}}}]
)
def test_adpsgd_never_idles_for_a_reply(trouble):
    entrant = entrants_of(cluster_of(CLUSTER | trouble, "test")).by_name["adpsgd"]
    assert entrant.arm["algorithm"]["timeout_s"] < 0.1


def test_the_controls_say_that_they_ignore_the_topology():
    assert "ignore the topology 'ring'" in controlled(topology="ring")[1]
    assert "topology" not in controlled()[1]


def test_balanced_batches_allow_for_the_fixed_part_of_a_step():
    # The slow worker needs 4 × (0.08 + 8 × 0.0025) = 0.4 s, in which the others process 128 samples.
    scenario, _ = controlled(compute={"time_s": {"fixed_s": 0.08, "per_sample_s": 0.0025}, "stragglers": SLOW})
    assert list(scenario.arms["sync_balanced"].batch_sizes) == [128] * 5 + [8]


@pytest.mark.parametrize("delay_s", [None, 5])
def test_the_entrants_of_a_ranking_share_the_detector_of_its_controls(delay_s, monkeypatch):
    keep_benchmarks(monkeypatch, "failures")
    rules = Rules.of("small", {HEARTBEAT: delay_s} if delay_s else {})
    entries = rules.entries("failures", None)
    push, pairwise, best = (
        gossim.load(rules.scenario("failures", name, entries[name])).arms[name]
        for name in ("gosgd_push", "adpsgd", "sync_best")
    )
    assert push.heartbeat_timeout_s == pairwise.heartbeat_timeout_s == (delay_s or best.algorithm.timeout_s)
    assert (best.algorithm.timeout_s is None) == bool(delay_s)
    if delay_s:  # the server's rounds have a barrier too
        scaffold = rules.scenario("failures", "scaffold", entries["scaffold"])["arms"]["scaffold"]
        assert scaffold["algorithm"]["timeout_s"] == delay_s
