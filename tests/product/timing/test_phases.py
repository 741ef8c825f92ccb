"""Communication changes during a run, and every built-in algorithm either works as a phase or is refused.

The cluster has a straggler, random step times and slow links, so that messages are in flight at a switch.
"""

from __future__ import annotations

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import gossim
from gossim.algorithms import ALGORITHMS as CLASSES
from gossim.testing import arm_of, check_executors, check_timing
from support.algorithms import ALGORITHMS
from support.interrupted import NEVER, Stopped

pytestmark = pytest.mark.usefixtures("sparse_distances")

M = 4
RATE = 0.05
MOMENTUM = 0.5
OPTIMA = np.array([[1.0, -2], [3, 0], [-1, 1], [2, 5]])
SPECTRA = np.array([[1.0, 2], [0.5, 1], [2, 1.5], [1, 1]])
CLUSTER = {
    "workers": M,
    "dtype": "float64",
    "until": {"steps": 30},
    "topology": "ring",
    "problem": {"model": {"name": "quadratic", "spectrum": SPECTRA.tolist(), "optimum": OPTIMA.tolist()}},
    "optimizer": {"learning_rate": RATE},
    "compute": {
        "time_s": {"distribution": "lognorm", "s": 0.3, "scale": 0.1},
        "stragglers": [{"workers": [0], "factor": 3}],
    },
    "network": {"latency_s": 0.03, "bandwidth_bytes_per_s": 1e4, "sharing": "fair"},
    "probe": {"every_s": 0.5, "values": True},
}
DECAYING = {"learning_rate": RATE, "momentum": MOMENTUM, "schedule": {"name": "linear", "over_steps": 40}}
EVEN = {"compute": {"time_s": 0.1}}
AVERAGING = {"problem": {"model": {"name": "average", "values": [1, 2, 4, 9]}}, "optimizer": None}
PUSH = {"name": "gosgd_push", "push_probability": 0.5}
RING_STEP = {"name": "dpsgd", "order": "adapt_then_combine"}

ONLY_LAST = {"acid", "adpsgd", "eager_sgd", "prague"}
WITH_SERVER = {name for name, kind in CLASSES.items() if kind.servers}


def phases(*parts):
    """Each part is an algorithm, followed by its end unless it is last. An integer counts steps."""
    listed = [{"algorithm": algorithm} for algorithm in parts[::2]]
    for phase, end in zip(listed, parts[1::2], strict=False):
        phase["until"] = {"steps": end} if isinstance(end, int) else end
    return {"name": "phases", "phases": listed}


def scenario_of(algorithm, **sections):
    return gossim.load(CLUSTER | sections | {"arms": {"arm": {"algorithm": algorithm}}})


def run(algorithm, **sections):
    return gossim.run(scenario_of(algorithm, **sections), quiet=True, jobs=1)


def switches_of(results):
    return results.manifest["runs"][0]["observed"]["switches"]


def by_hand(*parts):
    """Return all x after heavy-ball steps. Each part is a mixing matrix, or None for all-reduce, and its end."""
    x = np.zeros((M, 2))
    velocity = np.zeros((M, 2))
    mean = np.full((M, M), 1 / M)
    begin = 0
    for mixing, end in parts:
        if mixing is None:
            x = mean @ x
            velocity = mean @ velocity
        for step in range(begin, end):
            gradient = SPECTRA * (x - OPTIMA)
            velocity = MOMENTUM * velocity + (mean @ gradient if mixing is None else gradient)
            x = x - RATE * (1 - step / 40) * velocity
            x = x if mixing is None else mixing @ x
        begin = end
    return x


def test_a_ring_between_two_all_reduces_follows_a_loop_and_pays_for_one_average():
    ring = (np.eye(M) + np.roll(np.eye(M), 1, 0) + np.roll(np.eye(M), -1, 0)) / 3
    results = run(phases("allreduce", 10, RING_STEP, 20, "allreduce"), optimizer=DECAYING)
    assert results.values()[-1] == pytest.approx(by_hand((None, 10), (ring, 20), (None, 30)), abs=1e-12)

    # A ring all-reduce sends 2(M − 1) vectors. That of the switch carries x and the momentum.
    vectors = (20 + 2) * 2 * (M - 1) + 10 * 2 * M
    assert results.probes["bytes_sent"].iloc[-1] == 16 * vectors
    assert [steps for _, _, steps in switches_of(results)] == [10 * M, 20 * M]


@pytest.mark.system
@pytest.mark.sample("osgp", "gosgd_pull", "hop", "hierarchical", "timed_local_sgd", "diloco", "gradient_tracking")
@pytest.mark.parametrize("name", sorted(ALGORITHMS.keys() - WITH_SERVER - ONLY_LAST))
def test_every_algorithm_hands_over_to_all_reduce(name):
    """Until the switch, the run is the plain one. After it, equal workers descend to the optimum."""
    sections = {"until": {"steps": 100}, "topology": "complete", "optimizer": {"learning_rate": 0.1}}
    results = run(phases(ALGORITHMS[name], 12, "allreduce"), **sections)
    ((ended_s, _, _),) = switches_of(results)
    before = (results.probes["time_s"] < ended_s / 2).sum()
    assert np.array_equal(results.values()[:before], run(ALGORITHMS[name], **sections).values()[:before])

    last = results.values()[-1]
    assert np.ptp(last, axis=0).max() == 0
    assert last[0] == pytest.approx((SPECTRA * OPTIMA).sum(0) / SPECTRA.sum(0), abs=1e-3)


@pytest.mark.sample("eager_sgd", "adpsgd", "demo", "sgp", "slowmo")
@pytest.mark.parametrize("name", sorted(ALGORITHMS.keys() - WITH_SERVER))
def test_every_algorithm_takes_over_from_gossip(name):
    """The weights sum to exactly 1 at every event, nobody is stuck, no rows pile up, and the loss falls."""
    algorithm = phases(PUSH, 4, ALGORITHMS[name])
    problem = {"model": {"name": "quadratic", "spectrum": SPECTRA.tolist(), "optimum": [3, -2]}}
    cluster = CLUSTER | {"until": {"time_s": 12}, "topology": "complete", "problem": problem}
    cluster["optimizer"] = {"learning_rate": 0.1}
    check_timing(arm_of(algorithm, cluster))
    losses = run(algorithm, **cluster).probes["train_loss"]
    assert losses.iloc[-1] < 0.02 * losses.iloc[0]


@pytest.mark.parametrize("name", sorted(WITH_SERVER | ONLY_LAST))
def test_the_others_are_refused_with_their_reason(name):
    reason = "can only be the last phase" if name in ONLY_LAST else "has a server"
    with pytest.raises(gossim.ScenarioError, match=f"phases.0 = {name}: .*{reason}"):
        scenario_of(phases(ALGORITHMS[name], 5, "allreduce"))


OUTER = {"learning_rate": 0.7, "momentum": 0.9}
VARIANTS = [
    *(ALGORITHMS[name] for name in sorted(ALGORITHMS.keys() - WITH_SERVER - ONLY_LAST)),
    {"name": "allreduce", "backup": 1},
    {"name": "allreduce", "backup": 1, "stop": False},
    {"name": "allreduce", "timeout_s": 0.05, "buckets": 2},
    {"name": "allreduce", "collective": {"name": "ring", "events": True, "barrier": False}},
    {"name": "dpsgd", "timeout_s": 0.2, "local_steps": 2, "gossip_rounds": 2},
    {"name": "local_sgd", "period": 3, "delayed_average": True},
    {"name": "local_sgd", "period": 3, "timeout_s": 0.1},
    {"name": "local_sgd", "period": 2, "compression": {"name": "top_k", "fraction": 0.5}},
    {"name": "diloco", "period": 4, "fragments": 2, "overlap_steps": 1, "outer": OUTER},
    {"name": "osgp", "overlap": 2},
    {"name": "osgp", "overlap": 2, "outstanding": "many"},
    {"name": "gosgd_pull", "pull_probability": 1, "timeout_s": 0.05},
    {"name": "moshpit", "group_size": 2, "period": 2, "timeout_s": 0.1},
]
ENDS = [({"steps": 5}, {"steps": 11}), ({"time_s": 0.7}, {"time_s": 2.3}), ({"time_s": 0.3}, {"time_s": 0.31})]


@settings(max_examples=12)
@given(
    st.lists(st.sampled_from(VARIANTS), min_size=2, max_size=2), st.sampled_from(ENDS), st.booleans(), st.integers(0, 9)
)
def test_any_two_phases_end_in_equal_workers_with_every_executor(algorithms, ends, is_even, seed):
    algorithm = phases(algorithms[0], ends[0], algorithms[1], ends[1], "allreduce")
    cluster = CLUSTER | {"topology": "complete", "until": {"time_s": 16}} | (EVEN if is_even else {})
    check_timing(arm_of(algorithm, cluster), seed)
    check_executors(arm_of(algorithm, cluster | {"until": {"steps": 30}}), seed)

    results = run(algorithm, **cluster, seed=seed)
    assert len(switches_of(results)) == 2
    assert np.ptp(results.values()[-1], axis=0).max() == 0
    assert np.abs(results.values()).max() < 20


@pytest.mark.system
@pytest.mark.parametrize(
    "following", ["dpsgd", PUSH | {"push_probability": 1}], ids=["without_weights", "with_weights"]
)
def test_the_weighted_mean_survives_a_switch(following):
    """After the first two steps the rate is 0, so that the workers only average."""
    schedule = {"name": "milestones", "at_steps": [2], "factor": 0}
    sections = {"optimizer": {"learning_rate": RATE, "schedule": schedule}, "topology": "complete"}
    sections["probe"] = {"every_s": 5, "values": True}
    alone = run(PUSH, **sections, until={"steps": 400})
    results = run(phases(PUSH, 10, following), **sections, until={"steps": 400})
    assert results.values()[-1] == pytest.approx(alone.values()[-1], abs=1e-9)
    assert results.probes["alpha_sum"].tolist() == pytest.approx([1] * len(results.probes))


@pytest.mark.system
def test_the_mean_weights_cover_only_the_phase_that_has_weights():
    """The straggler pushes least, and so collects weight."""
    until = {"time_s": 30}
    alone = run(PUSH, until=until).manifest["runs"][0]["mean_weights"]
    phased = run(phases(PUSH, until, "dpsgd"), until={"time_s": 90}).manifest["runs"][0]["mean_weights"]
    assert phased["largest"] == pytest.approx(alone["largest"], rel=0.02)
    assert alone["largest"] > 1.5 / M


@pytest.mark.parametrize("progress", ["run", "own"])
def test_the_schedule_continues_at_one_position_after_a_straggler(progress):
    """A rate that reaches 0 at step 20 leaves the last step of a run of 21 without effect, but not the one before."""
    schedule = {"name": "milestones", "at_steps": [20], "factor": 0}
    optimizer = {"learning_rate": RATE, "schedule": schedule, "progress": progress}
    last = [
        run(phases(PUSH, 10, "allreduce"), optimizer=optimizer, until={"steps": steps}).values()[-1]
        for steps in (19, 20, 21)
    ]
    assert np.ptp(last[1], axis=0).max() == 0
    assert np.array_equal(last[1], last[2])
    assert not np.array_equal(last[0], last[1])


@pytest.mark.parametrize("algorithm", [PUSH | {"push_probability": 0.05}, {"name": "local_sgd", "period": 7}], ids=str)
@pytest.mark.parametrize("end", [50, {"time_s": 4.2}], ids=str)
def test_planned_steps_give_the_results_of_single_steps(algorithm, end):
    """A schedule that never changes the rate rules out planning."""
    constant = {"learning_rate": RATE, "schedule": {"name": "milestones", "at_steps": [10**6], "factor": 0.5}}
    planned = run(phases(algorithm, end, algorithm), until={"steps": 90})
    single = run(phases(algorithm, end, algorithm), until={"steps": 90}, optimizer=constant)
    assert switches_of(planned) == switches_of(single)
    assert planned.values() == pytest.approx(single.values(), abs=1e-12)


def test_a_switch_has_a_probe_and_its_time_is_on_the_screen():
    """Ten steps take 1 s. The all-reduce of x then takes 2(M − 1) latencies."""
    network = {"latency_s": 0.05, "bandwidth_bytes_per_s": None}
    results = run(phases("sgd", 10, "allreduce"), **EVEN, network=network, until={"steps": 15}, probe={"every_s": 0.3})
    assert switches_of(results) == [pytest.approx([1, 1.3, 10 * M])]
    assert results.probes.set_index("time_s")["consensus_distance"][1.0] > 0
    assert "Switching phases took 9% of the time" in str(results)


@pytest.mark.parametrize(
    ("algorithm", "sections", "reason"),
    [
        (phases("allreduce", 10, "dpsgd", 10, "sgp"), {}, "must be in steps, and above 10"),
        (phases("allreduce", 10, "dpsgd", {"time_s": 99}, "sgp"), {}, "must be in steps"),
        (phases("allreduce", 10, "dpsgd", 20), {}, "the last phase ends with the run"),
        ({"name": "phases", "phases": [{"algorithm": "sgp"}] * 2}, {}, "is required, except in the last phase"),
        (phases(), {}, "must not be empty"),
        (phases("sgp", {"steps": 1, "time_s": 1}, "sgp"), {}, "exactly one of"),
        (phases("sgp", {"epochs": 1}, "sgp"), {}, "has no data"),
        (phases("sgp", 1, phases("sgp")), {}, "other than phases"),
        (phases("sgp", 1, "d2"), {"topology": "one_peer_exponential"}, "phases.1 = d2"),
        (phases("sgp", 1, "sgp"), {"faults": [{"name": "crash", "workers": [1], "at_s": 1}]}, "faults cannot be"),
    ],
)
def test_bad_phases_are_rejected(algorithm, sections, reason):
    with pytest.raises(gossim.ScenarioError, match=reason):
        scenario_of(algorithm, **sections)


@pytest.mark.parametrize(
    ("algorithm", "warning"),
    [
        (
            phases(ALGORITHMS["diloco"], 6, ALGORITHMS["diloco"]),
            "diloco follows itself, but its own state starts afresh",
        ),
        (phases({"name": "local_sgd", "period": 4}, 6, "sgp"), "its last round has only 2 of 4 steps"),
    ],
)
def test_a_switch_that_loses_something_has_a_warning(algorithm, warning):
    assert [warning in text for text in scenario_of(algorithm, topology="complete").warnings] == [True]


def test_a_phase_that_never_began_is_reported():
    (entry,) = run(phases("allreduce", 30, "dpsgd")).manifest["runs"]
    assert "the run ended in phase 1 of 2" in str(entry)


@pytest.mark.system
@pytest.mark.parametrize("steps", [4, 12, 20])
def test_a_stop_at_the_target_cuts_the_whole_run_short(steps):
    sections = {"optimizer": DECAYING, "probe": {"every_s": 0.1}}
    whole = run(MIXED, **sections).probes
    loss = whole.loc[whole["gradient_steps"] >= M * steps, "train_loss"].iloc[0]
    reached_s = whole.loc[whole["train_loss"] <= loss, "time_s"].min()

    stopped = run(MIXED, **sections, target={"train_loss": float(loss)}, until={"steps": 30, "target": True}).probes
    assert reached_s <= stopped["time_s"].iloc[-1] < whole["time_s"].iloc[-1]
    assert list(stopped["train_loss"]) == list(whole["train_loss"][: len(stopped)])


def test_a_varied_key_reaches_a_phase():
    scenario = scenario_of(phases("dpsgd", 10, "allreduce"))
    changes = {"arms.arm.algorithm.phases.0.until.steps": 20, "arms.arm.algorithm.phases.0.algorithm.local_steps": 2}
    assert (
        scenario.override(changes).arms
        == scenario_of(phases({"name": "dpsgd", "local_steps": 2}, 20, "allreduce")).arms
    )


MIXED = phases(PUSH, 8, "dpsgd", 16, "allreduce")


@pytest.mark.system
@pytest.mark.parametrize("time_s", [0.5, 3])
def test_a_resumed_run_is_the_whole_run(time_s, tmp_path, pretend):
    pretend.checkpoints_after(gradients=M)
    scenario = scenario_of(MIXED, optimizer=DECAYING)
    with pytest.raises(KeyboardInterrupt):
        gossim.run(scenario, tmp_path, checkpoint_every_s=0, progress=Stopped(0, time_s), jobs=1)
    progress = Stopped(NEVER)
    resumed = gossim.run(scenario, tmp_path, progress=progress, jobs=1)
    assert progress.resumed_after
    assert resumed.probes.equals(run(MIXED, optimizer=DECAYING).probes)


@pytest.mark.draws
@pytest.mark.system
def test_the_figures_and_the_report_mark_the_switches(tmp_path):
    results = run(MIXED)
    ticks = [line for line in results.plot("loss_by_steps").axes[0].lines if line.get_marker() == "|"]
    assert list(ticks[0].get_xdata()) == [8, 16]
    results.report(tmp_path / "report.html")
    assert "phase 3" in (tmp_path / "report.html").read_text("utf-8")


@pytest.mark.draws
@pytest.mark.system
def test_no_weight_is_drawn_in_flight_after_a_switch_to_all_reduce():
    results = run(phases(PUSH | {"push_probability": 1}, {"time_s": 1.1}, "allreduce"), **EVEN, probe={"every_s": 1})
    ((_, end_s, _),) = switches_of(results)
    (band,) = (each for each in results.plot("alpha").axes[0].collections if each.get_label() == "in flight")
    time_s, lower_edge = band.get_paths()[0].vertices.T
    assert 1 < time_s[lower_edge < 0.999].max() <= end_s


@pytest.mark.draws
@pytest.mark.system
def test_the_equal_shares_of_a_later_phase_are_not_called_biased_probes():
    straggler = {"time_s": 0.1, "stragglers": [{"workers": [0], "factor": 10}]}
    results = run(phases(PUSH, {"time_s": 10}, "dpsgd"), compute=straggler, until={"time_s": 60})
    assert results.plot("alpha").axes[0].get_title() == "arm"


def test_the_average_after_push_sum_keeps_the_momentum_under_sample_weights():
    skewed = {"name": "digits", "partition": {"name": "dirichlet", "alpha": 0.1}}
    sections = {
        "problem": {"model": "logistic", "data": skewed, "batch_size": 8, "weighting": "samples"},
        "optimizer": {"learning_rate": 0.01, "momentum": 0.9},
        "topology": "complete",
        "until": {"steps": 12},
    }
    plain, switched = (run(each, **sections) for each in ("allreduce", phases("sgp", 6, "allreduce")))
    assert switched.probes["train_loss"].iloc[-1] == pytest.approx(plain.probes["train_loss"].iloc[-1], rel=1e-9)


@pytest.mark.parametrize("first", [("dpsgd", 8), (PUSH, 5), ("allreduce", {"time_s": 0.5})])
def test_a_slowdown_in_a_phase_that_only_waits_disturbs_nothing(first):
    slowdown = {"name": "temporary", "workers": [0], "factor": 20, "from_s": 2, "until_s": 4}
    results = run(phases(*first, "dpsgd"), compute={"time_s": 0.1, "stragglers": [slowdown]}, until={"time_s": 7})
    assert len(results.disturbances) == 1
    assert results.disturbances["recovery_time_s"].isna().all()
    assert results.manifest["runs"][0]["messages_lost"] == 0


def test_a_switch_that_would_solve_plain_averaging_is_refused():
    with pytest.raises(gossim.InputError, match="solves"):
        scenario_of(phases("sgp", 3, "dpsgd"), **AVERAGING)
    assert not scenario_of(phases("dpsgd", 3, "sgp"), **AVERAGING).warnings


def test_more_than_a_hundred_phases_are_refused():
    scenario_of(phases(*[part for end in range(1, 100) for part in ("dpsgd", end)], "dpsgd"))
    with pytest.raises(gossim.InputError, match="100"):
        scenario_of(phases(*[part for end in range(1, 101) for part in ("dpsgd", end)], "dpsgd"))


def test_a_period_in_own_epochs_is_refused_before_the_last_phase():
    problem = {"model": "logistic", "data": "digits"}
    fedavg = {"name": "local_sgd", "period": "1 epoch"}
    scenario_of(phases("dpsgd", 5, fedavg), problem=problem)
    with pytest.raises(gossim.InputError, match="epoch"):
        scenario_of(phases(fedavg, 5, "dpsgd"), problem=problem)


DILOCO = {"name": "diloco", "period": 2, "outer": {"momentum": 0, "schedule": {"name": "linear", "over_steps": 12}}}
DILOCO["outer"] |= {"learning_rate": 0.7, "nesterov": False}


@pytest.mark.parametrize(
    ("algorithm", "sections"),
    [
        (DILOCO, {}),
        ("dpsgd", {"topology": "one_peer_exponential"}),
        ("dpsgd", {"topology": {"name": "redrawn_regular", "degree": 2}}),
        ("allreduce", {"optimizer": DECAYING}),
    ],
    ids=["outer_schedule", "varying_graph", "random_graph", "third_phase"],
)
def test_later_phases_continue_what_varies_with_the_round(algorithm, sections):
    whole = run(algorithm, **sections, until={"steps": 20})
    cut = run(phases(algorithm, 6, algorithm, 14, algorithm), **sections, until={"steps": 20})
    assert cut.values()[-1] == pytest.approx(whole.values()[-1], abs=1e-12)


@pytest.mark.system
@pytest.mark.parametrize(
    ("first", "second", "schedule"),
    [("allreduce", "adpsgd", {"name": "constant"}), (PUSH, "allreduce", {"name": "linear", "over_s": 40})],
)
def test_a_recovery_does_not_depend_on_the_unit_of_a_switch(first, second, schedule):
    """Without the slowdown, a switch in steps would come much earlier, and one in seconds after many more steps."""
    slowdown = {"name": "temporary", "workers": [1, 2, 3], "factor": 10, "from_s": 2, "until_s": 12}
    sections = {
        "compute": {"time_s": 0.1, "stragglers": [slowdown]},
        "optimizer": {"learning_rate": RATE, "schedule": schedule},
        "until": {"time_s": 20},
    }
    by_time = run(phases(first, {"time_s": 8 if first == "allreduce" else 16}, second), **sections)
    ((_, _, steps),) = switches_of(by_time)
    by_steps = run(phases(first, round(steps / M), second), **sections)
    assert by_time.manifest["runs"][0]["recoveries"] == by_steps.manifest["runs"][0]["recoveries"]


def test_a_phase_gets_the_default_probability_of_an_arm():
    scenario = scenario_of(phases("gosgd_push", 3, "gosgd_pull"))
    push, pull = (phase.algorithm for phase in scenario.arms["arm"].algorithm.phases)
    assert (push.push_probability, pull.pull_probability) == (0.5, 0.5)
    assert any("push_probability = 0.5" in warning for warning in scenario.warnings)


def test_a_list_of_names_is_told_the_right_form():
    with pytest.raises(gossim.InputError, match=r"phases: \[\{algorithm: dpsgd, until: \{steps: 100\}\}, "):
        scenario_of({"name": "phases", "phases": ["dpsgd", "allreduce"]})
