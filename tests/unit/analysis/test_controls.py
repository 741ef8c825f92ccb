"""`--controls` adds tuned arms without communication, with one worker, and with well-run synchronous SGD."""

from __future__ import annotations

import pytest
import yaml

import gossim
from gossim.runner.tuning.request import TuneOptions
from gossim.scenario.controls.arms import with_controls
from gossim.scenario.controls.description import describe_control
from support.commands import gossim_command
from support.scenarios import BASE

pytestmark = [pytest.mark.system, pytest.mark.usefixtures("short_samples")]

SLOW = {"time_s": 0.1, "stragglers": [{"workers": [0], "factor": 5}]}
TASK = BASE | {"until": {"time_s": 2}, "target": {"train_loss": 0.05}, "repeats": 2, "compute": SLOW}
PLAIN = ["arm", "no_communication", "one_worker", "sync_best"]
AVERAGE = {"problem": {"model": {"name": "average", "values": [1, 2, 3, 4]}}, "optimizer": None, "target": None}
ALL = [*PLAIN, "sync_backup", "sync_without_slow"]


def timed(**sections):
    task = TASK | {"until": {"time_s": 20}, "probe": {"every_s": 20}, "repeats": 1} | sections
    return gossim.run(task, controls=True, gradients=False, quiet=True)


@pytest.mark.parametrize("slow", [{"workers": [0]}, pytest.param({"fraction": 0.25}, marks=pytest.mark.slow)])
def test_the_controls_avoid_a_slow_worker(slow):
    compute = {"time_s": 0.1, "stragglers": [slow | {"factor": 5}]}
    results = timed(compute=compute, network={"latency_s": 0, "bandwidth_bytes_per_s": None})
    assert not any("cannot tell" in sentence for sentence in results.sentences())  # nothing was trained
    summary = results.summary()
    assert list(summary.index) == [*ALL, "local_timed"]
    assert list(summary["steps_per_s"])[1:] == pytest.approx([3 * 10 + 2, 10, 4 * 2, 3 * 10, 3 * 10, 3 * 10 + 2])
    assert summary.loc["no_communication", "bytes_sent"] == 0


@pytest.mark.slow
def test_synchronous_sgd_overlaps_with_the_best_collective():
    network = {"latency_s": 1e-4, "bandwidth_bytes_per_s": 1e9, "sharing": "fair", "message_bytes": 40_000_000}
    summary = timed(compute={"time_s": 0.1}, network=network).summary()
    assert list(summary.index) == [*PLAIN, "local_delayed"]
    round_s = 4 / summary.loc["sync_best", "steps_per_s"]
    assert 0.1 < round_s < 0.1 + 0.06 / 8  # without overlap, the transfers add 2 (3/4) 40 MB / (1 GB/s) = 0.06 s


@pytest.mark.slow
@pytest.mark.parametrize(
    ("sections", "arms"),
    [
        ({"faults": [{"name": "crash", "workers": [1], "at_s": 1}]}, [*ALL, "local_timed"]),
        ({"network": BASE["network"] | {"loss": 0.05}}, [*ALL, "local_delayed", "local_timed"]),
        ({"network": BASE["network"] | {"loss": 1}}, PLAIN[:3]),
        (
            {"network": {"places": {"us": 2, "asia": 2}, "message_bytes": 10**6}, "topology": "ring"},
            [*ALL, "local_timed"],
        ),
        (
            {"compute": {"time_s": 0.1, "stragglers": [{"name": "random_slowdown", "probability": 0.1, "factor": 9}]}},
            [*ALL[:5], "local_timed"],
        ),
        ({"optimizer": {"learning_rate": [0.1, 0.2, 0.1, 0.2]}, "prices": {"worker_per_hour": [1, 2, 3, 4]}}, ALL),
    ],
)
def test_the_controls_run_on_other_clusters(sections, arms):
    summary = timed(**sections).summary()
    assert list(summary.index) == arms
    assert (summary["finished"] == 1).all()
    assert summary.loc["one_worker", "steps_per_s"] > 4


@pytest.mark.slow
def test_the_controls_keep_the_same_workers_faulty_and_name_another_optimizer():
    arms = {"arm": TASK["arms"]["arm"] | {"optimizer": {"momentum": 0.9}}}
    faulty = {"byzantine": {"name": "sign_flipped", "workers": [1]}}
    scenario, notes = with_controls(gossim.load(TASK | faulty | {"arms": arms}))
    assert notes == ["the controls use the shared `optimizer`, which differs in arm"]
    assert scenario.arms["sync_without_slow"].byzantine[0].workers == (0,)
    assert not scenario.arms["one_worker"].byzantine


@pytest.mark.slow
def test_each_control_gets_its_own_rate_and_the_command_repeats(tmp_path):
    (tmp_path / "task.yaml").write_text(yaml.safe_dump(TASK))
    first, again = (gossim_command("run", "task.yaml", "--controls", "--jobs=1", cwd=tmp_path) for _ in range(2))
    assert (first.returncode, again.returncode) == (0, 0)
    assert "already holds this run" in again.stderr
    assert "cannot tell the algorithms apart" in " ".join(first.stdout.split())
    arms = gossim.Results.open(tmp_path / "runs" / "task,controls").scenario.arms
    assert arms["arm"].optimizer.learning_rate == 0.05
    assert all(arms[name].optimizer.learning_rate > 0.05 for name in ALL[1:])
    assert gossim.run(TASK, controls=True, quiet=True).scenario.arms == arms


@pytest.mark.slow
def test_tuning_widens_only_the_grids_of_the_controls(tmp_path):
    task = TASK | {"compute": {"time_s": 0.1}, "repeats": 1, "save_models": "mean", "target": None}
    task["problem"] = {"model": {"name": "quadratic", "dim": 2, "gradient_noise": 0}}
    over = {"optimizer.learning_rate": [0.001, 0.01]}
    tuned = gossim.tune(task, over, tmp_path, seeds=1, controls=True, quiet=True, figures=False)
    rates = {arm: next(iter(values.values())) for arm, values in tuned.chosen.items()}
    assert rates == {"arm": 0.01, **dict.fromkeys(PLAIN[1:], 0.1)}
    assert list(tmp_path.rglob("*.safetensors"))
    assert not list((tmp_path / "trials").rglob("*.safetensors"))


@pytest.mark.parametrize(
    ("sections", "options", "error"),
    [
        ({"workers": 1, "compute": {"time_s": 0.1}}, {}, "need at least 2 workers"),
        ({"arms": {"one_worker": {"algorithm": {"name": "sgd"}}}}, {}, "arms.one_worker: is the name of a control"),
        (AVERAGE, {}, "the controls need a model with gradients"),
        ({}, {"vary": {"workers": [2, 4]}}, "cannot be combined with --vary"),
        ({}, {"real": True}, "cannot be combined with --real"),
    ],
)
def test_bad_input_writes_nothing(sections, options, error, tmp_path):
    with pytest.raises(gossim.InputError, match=error):
        gossim.run(TASK | sections, tmp_path / "run", controls=True, quiet=True, **options)
    assert not list(tmp_path.iterdir())


def test_controls_with_fewer_workers_are_left_out_if_each_worker_has_its_own_objective():
    problem = {"model": {"name": "quadratic", "dim": 2, "optimum": {"linspace": [0, 9]}}}
    scenario, notes = with_controls(gossim.Scenario.parse(TASK | {"problem": problem}))
    assert list(scenario.arms) == ["arm", "no_communication", "sync_best", "sync_backup", "local_timed"]
    assert [note.split()[2] for note in notes if "another loss" in note] == ["one_worker", "sync_without_slow"]


LATE_CRASH = [{"name": "crash", "workers": [1], "at_s": 19.9}]
SLOW_LINKS = {"latency_s": 1e-4, "bandwidth_bytes_per_s": 1e9, "sharing": "fair", "message_bytes": 40_000_000}
NON_IID = {"model": {"name": "logistic"}, "data": {"name": "digits", "partition": {"name": "shards", "per_worker": 1}}}
DILOCO = {"algorithm": {"name": "diloco", "period": 2, "outer": {"learning_rate": 0.7, "momentum": 0.9}}}


@pytest.mark.slow
def test_a_crash_at_the_end_costs_the_synchronous_control_no_steps():
    cluster = {"compute": {"time_s": {"distribution": "lognorm", "s": 0.25, "scale": 0.1}}, "network": SLOW_LINKS}
    sound = timed(**cluster).summary()["gradient_steps"]
    crashed = timed(faults=LATE_CRASH, **cluster)
    assert crashed.summary()["gradient_steps"]["sync_best"] == pytest.approx(sound["sync_best"], abs=8)
    assert 0.05 < crashed.scenario.arms["sync_best"].algorithm.timeout_s < 0.25  # a round takes about 0.14 s


def test_a_slow_worker_that_is_left_out_takes_its_data_with_it():
    scenario, notes = with_controls(gossim.load(TASK | {"problem": NON_IID | {"batch_size": 4}}))
    arm = scenario.arms["sync_without_slow"]
    assert arm.workers == 4  # so the partition is that of the other arms
    assert [(fault.workers, fault.at_s) for fault in arm.faults] == [((0,), 0)]
    assert notes == ["the data are not IID, but the control one_worker still gets all of them"]


@pytest.mark.slow
def test_a_slow_worker_that_is_left_out_costs_nothing_and_may_have_its_own_rate():
    results = timed(
        problem=NON_IID | {"batch_size": 4},
        optimizer={"learning_rate": [0.1, 0.2, 0.3, 0.4]},
        prices={"worker_per_hour": "$180/hr"},
        watts=[900, 100, 200, 600],
    )
    totals = results.summary().loc[["sync_best", "sync_without_slow"]]
    assert list(totals["cost"]) == pytest.approx([4, 3])  # each worker costs $1 in 20 s
    assert list(totals["energy_kwh"]) == pytest.approx([0.01, 0.005])
    assert len({arm.prices.currency for arm in results.scenario.arms.values()}) == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    "rule",
    [
        {"name": "heterogeneous", "factor": {"distribution": "lognorm", "s": 0.4}},
        {"name": "temporary", "workers": [0], "factor": 2, "from_s": 100},
    ],
)
def test_the_timeout_keeps_workers_that_are_slow_only_later_or_with_other_seeds(rule):
    late_crash = [LATE_CRASH[0] | {"at_s": 109.9}]
    task = TASK | {"compute": {"time_s": 0.1, "stragglers": [rule]}, "faults": late_crash, "repeats": 8}
    task |= {"until": {"time_s": 110}, "probe": {"every_s": 110}}
    tuned = with_controls(gossim.load(task))[0].written()["arms"]["sync_best"]
    patient = {"algorithm": tuned["algorithm"] | {"timeout_s": 100}}
    results = gossim.run(task | {"arms": {"tuned": tuned, "patient": patient}}, gradients=False, quiet=True)
    steps = results.probes.groupby(["arm", "seed"])["gradient_steps"].max()
    assert list(steps["tuned"]) == pytest.approx(list(steps["patient"]), abs=4)


@pytest.mark.parametrize(
    ("arm", "is_added"),
    [
        (DILOCO, True),
        ({"algorithm": {"name": "slowmo", "period": 2}, "topology": "ring"}, True),
        ({"algorithm": {"name": "adpsgd"}, "optimizer": {"momentum": 0.5}}, True),
        ({"algorithm": {"name": "local_sgd", "period": 2}}, False),
    ],
)
def test_synchronous_sgd_gets_nesterov_momentum_if_an_arm_has_momentum(arm, is_added):
    arms = with_controls(gossim.load(TASK | {"arms": {"arm": arm}}))[0].arms
    assert ("sync_nesterov" in arms) == is_added
    if is_added:
        assert arms["sync_nesterov"].optimizer.nesterov
        assert arms["sync_nesterov"].workers - arms["sync_nesterov"].algorithm.backup == 3  # not the slow worker


def test_controls_with_another_optimizer_than_sgd_get_no_momentum():
    task = TASK | {"compute": {"time_s": 0.1}, "optimizer": {"name": "adam", "learning_rate": 0.01}}
    arms = with_controls(gossim.load(task | {"arms": {"arm": DILOCO}}))[0].arms
    assert list(arms) == PLAIN
    assert describe_control(arms["one_worker"]) == "sgd, workers = 1, learning_rate = 0.01"


def test_fast_workers_get_larger_batches():
    results = timed(
        problem={"model": {"name": "logistic"}, "data": {"name": "digits"}, "batch_size": 3},
        compute={"time_s": 0.25, "stragglers": [{"name": "per_worker", "factor": [1, 2, 3, 4]}]},
        network={"latency_s": 0, "bandwidth_bytes_per_s": None},
    )
    arm = results.scenario.arms["sync_balanced"]
    assert list(arm.batch_sizes) == [12, 6, 4, 3]  # each takes 1 s
    assert arm.problem.weighting == "batches"
    assert list(results.activities.query("arm == 'sync_balanced'")["computing_s"]) == pytest.approx([20] * 4)


def test_gradients_are_accumulated_for_as_long_as_an_average_takes():
    results = timed(compute={"time_s": 0.125}, network={"latency_s": 0.25, "bandwidth_bytes_per_s": None})
    assert results.scenario.arms["sync_accumulate"].accumulate == 2  # one hop takes 0.25 s
    assert results.summary().loc["sync_accumulate", "steps_per_s"] == pytest.approx(8)


FOUR_STEPS_AWAY = {"compute": {"time_s": 0.125}, "network": {"latency_s": 0.5, "bandwidth_bytes_per_s": None}}


@pytest.mark.parametrize("then", [{"name": "cosine", "over_steps": 40}, {"name": "milestones", "at_steps": [16, 32]}])
@pytest.mark.parametrize("until", [{"steps": 48}, {"gradient_steps": 192}])
def test_accumulation_keeps_the_samples_of_limits_and_schedules(until, then):
    optimizer = {"learning_rate": 0.1, "schedule": {"name": "warmup", "over_steps": 8, "then": then}}
    results = timed(**FOUR_STEPS_AWAY, until=until, optimizer=optimizer)
    control = results.scenario.arms["sync_accumulate"]
    assert control.accumulate * results.summary().loc["sync_accumulate", "gradient_steps"] == 192
    assert control.optimizer.schedule == results.scenario.optimizer.schedule
    assert control.optimizer.schedule_speed == 4


@pytest.mark.parametrize("schedule", [{"name": "math:sqrt"}, {"name": "step", "over_steps": 1, "factor": 0.99}])
def test_a_function_and_a_short_period_are_scaled_too(schedule):
    scenario = gossim.load(TASK | FOUR_STEPS_AWAY | {"optimizer": {"learning_rate": 0.1, "schedule": schedule}})
    controlled, notes = with_controls(scenario)
    control = controlled.arms["sync_accumulate"]
    assert control.optimizer.schedule_speed == control.accumulate > 1
    assert not any("schedule" in note for note in notes)


def test_a_search_over_another_key_also_tunes_the_rate_of_each_arm():
    over = {"arms.first.algorithm.period": [2, 4], "arms.second.optimizer.learning_rate": [0.3, 0.4]}
    arms = {"first": {"algorithm": {"name": "local_sgd", "period": 2}}, "second": "dpsgd", "third": "adpsgd"}
    options = TuneOptions(over, 1, None, widen=False, prune=False, controls=True, limits=False)
    values = options.prepare(gossim.load(TASK | {"arms": arms}), is_stored=False).search.values
    rates = {arm: grids[f"arms.{arm}.optimizer.learning_rate"] for arm, grids in values.items()}
    assert rates["first"] == rates["third"] == rates["one_worker"]
    assert rates["second"] == [0.3, 0.4]


BANDWIDTHS = {"up": [1e9, 100, 1e9, 1e9], "down": 1e9}
ONE_SLOW_LINK = {
    "compute": {"time_s": 0.1},
    "network": {"latency_s": 0, "bandwidth_bytes_per_s": BANDWIDTHS, "sharing": "fair"},
}


def test_a_worker_with_a_slow_link_is_left_out():
    assert timed(**ONE_SLOW_LINK).summary().loc["sync_without_slow", "gradient_steps"] == 3 * 199
