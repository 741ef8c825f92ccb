"""The stored tables agree with each other, so that the other tests of this folder may compute from them."""

import numpy as np
import pytest
from numpy.testing import assert_allclose

import gossim
from support.recomputed import ACTIVITIES

TASK = ["arm", "seed"]


def test_the_scenarios_have_no_symmetry(stored):
    tasks = stored.tasks["push"]
    assert tasks[stored.loss].is_unique
    assert tasks["mean_consensus_distance"].median() != pytest.approx(tasks["consensus_distance"].median(), rel=0.02)
    assert (tasks["alpha_lost"] > 0).all() == bool(stored.outages)
    if stored.target:
        assert [stored.misses(arm) for arm in stored.arms] == [0, 3, 0]


def test_a_probe_summarizes_its_workers(stored):
    probes = stored.probes.set_index([*TASK, "time_s"]).sort_index()
    workers = stored.workers.assign(square=stored.workers["distance"] ** 2).groupby([*TASK, "time_s"])
    assert_allclose(probes["consensus_distance"], workers["distance"].mean(), rtol=1e-6)
    assert_allclose(probes["consensus_max"], workers["distance"].max(), rtol=1e-6)
    assert_allclose(probes["consensus_variance"], workers["square"].mean(), rtol=1e-6)
    assert_allclose(probes["gradient_steps"], workers["steps"].sum())

    push = probes.loc["push"]
    assert_allclose(push["alpha_sum"], workers["alpha"].sum()["push"] + push["alpha_in_flight"], rtol=1e-12)
    assert_allclose(push["alpha_sum"] + push["alpha_lost"], 1, rtol=1e-12)


def test_the_activities_fill_the_run(stored):
    last = stored.workers.groupby([*TASK, "worker"]).last()
    activities = stored.activities.set_index([*TASK, "worker"]).sort_index()
    assert_allclose(activities[[f"{activity}_s" for activity in ACTIVITIES]].sum(axis=1), last["time_s"], rtol=1e-9)
    assert_allclose(activities["computing_s"], last["busy_s"], rtol=1e-9)

    down_s = sum(end_s - start_s for start_s, end_s in stored.outages)
    assert_allclose(activities["down_s"].groupby(TASK).sum(), down_s, atol=1e-9)


def test_the_timeline_has_the_same_activities(stored):
    for arm in stored.arms:
        intervals = stored.rows("timeline", arm)
        end_s = stored.tasks[arm]["time_s"][0]
        lengths_s = np.minimum(intervals["end_s"], end_s) - intervals["start_s"]
        spent_s = lengths_s.groupby([intervals["worker"], intervals["activity"]]).sum().unstack(fill_value=0)
        for activity in ACTIVITIES:
            expected_s = stored.rows("activities", arm)[f"{activity}_s"]
            assert_allclose(spent_s.get(activity, 0 * expected_s), expected_s, atol=1e-9)


def test_the_bytes_of_gossip_are_those_of_its_messages(stored):
    parameters = {"logistic": (64 + 1) * 10, "linear": 10 + 1}[stored.scenario["problem"]["model"]]
    probes = stored.probes[stored.probes["arm"] == "push"]
    assert_allclose(probes["bytes_sent"], 4 * parameters * probes["messages_sent"])


def test_the_final_score_of_the_own_models_is_the_mean_of_all_of_them(stored):
    """A run that scores every worker at every probe has the same models."""
    probe = stored.scenario["probe"] | {"own_models": True}
    arms = {"push": stored.scenario["arms"]["push"]}
    scored = gossim.run(stored.scenario | {"probe": probe, "arms": arms, "repeats": 1}, quiet=True, jobs=1)
    losses = scored.own_models.groupby("worker")["test_loss"].last()

    task = stored.tasks["push"].iloc[0]
    assert task["own_loss"] == pytest.approx(losses.mean(), rel=1e-9)
