"""Tables of traffic, staleness and the workers' time."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pytest
from hypothesis import given
from hypothesis import strategies as st

import gossim
from gossim import InputError
from gossim.timing.network.traffic import Direction, Exchange, by_pair, exchange_of, total
from support.algorithms import NEW, WITH_COLLECTIVE, WITHOUT_READS
from support.drawing import figure_of
from support.files import of_earlier_version
from support.registry import LATER, TABLES, USUAL_FIGURES
from support.runs import staleness_by
from support.scenarios import only_arm, scenario, world_of

pytestmark = [] if NEW else pytest.mark.system  # its run has every algorithm


@pytest.fixture(scope="module")
def every() -> gossim.Results:
    """Each algorithm for a while, with two seeds."""
    arms = {name: {"algorithm": algorithm} for name, algorithm in WITHOUT_READS.items()}
    return gossim.run(scenario(arms=arms, repeats=2, until={"time_s": 1.5}), gradients=False)


def test_sent_messages_and_bytes_add_up(every: gossim.Results) -> None:
    last = every.probes.groupby(["arm", "seed"])[["messages_sent", "bytes_sent", "gradient_steps"]].last()
    sums = every.exchanges.groupby(["arm", "seed"])[["messages", "size_bytes", "merged"]].sum()
    sums = sums.reindex(last.index, fill_value=0)
    plain = ~last.index.get_level_values("arm").isin(WITH_COLLECTIVE)
    announces = last.index.get_level_values("arm") == "decoupled_diloco"  # only `messages_sent` counts empty messages
    assert (sums["messages"] == last["messages_sent"])[plain & ~announces].all()
    assert (sums["size_bytes"][plain] == last["bytes_sent"][plain]).all()
    assert (sums["messages"] <= last["messages_sent"]).all()
    assert (sums["merged"] <= sums["messages"]).all()
    for entry in every.manifest["runs"]:
        run = last.loc[entry["arm"], entry["seed"]]
        assert entry["messages_per_step"] == run["messages_sent"] / run["gradient_steps"]


def test_exchanges_list_only_distinct_pairs_that_communicated(every: gossim.Results) -> None:
    exchanges = every.exchanges
    assert (exchanges["messages"] > 0).all()
    assert (exchanges["sender"] != exchanges["receiver"]).all()
    assert not exchanges.duplicated(["arm", "seed", "sender", "receiver"]).any()
    served = exchanges[exchanges["arm"].isin(["downpour", "ssp", "easgd"])]
    assert ((served["sender"] == 4) ^ (served["receiver"] == 4)).all()


def test_overall_staleness_matches_the_manifest(every: gossim.Results) -> None:
    overall = staleness_by(every.exchanges, ["arm", "seed"])
    for entry in every.manifest["runs"]:
        if entry["staleness_steps"] is None:
            assert (entry["arm"], entry["seed"]) not in overall.index
        else:
            own = overall.loc[entry["arm"], entry["seed"]]
            assert own["staleness_steps"] == pytest.approx(entry["staleness_steps"])
            assert own["staleness_s"] == pytest.approx(entry["staleness_s"])
    assert len(staleness_by(every.exchanges).loc["gosgd_push", 0]) == 4


def test_the_shares_of_time_add_up_to_the_run(every: gossim.Results) -> None:
    kinds = ["computing_s", "waiting_s", "sending_s", "down_s"]
    last = every.workers.groupby(["arm", "seed", "worker"]).last()
    spent = every.activities.set_index(["arm", "seed", "worker"]).loc[last.index]
    np.testing.assert_allclose(spent[kinds].sum(axis=1), last["time_s"], rtol=1e-12)
    assert (spent["computing_s"] == last["busy_s"]).all()
    np.testing.assert_allclose(spent[kinds[1:]].sum(axis=1), last["waiting_s"], rtol=1e-9, atol=1e-12)
    assert (spent["down_s"] == 0).all()
    assert (spent.loc["gosgd_push", "computing_s"] == last["time_s"]["gosgd_push"]).all()
    assert (spent.loc["allreduce", "sending_s"] > 0).all()


def test_the_time_a_worker_is_down_is_recorded() -> None:
    crash = {"name": "crash", "workers": [1], "at_s": 1.0, "back_after_s": 0.5, "parameters": "kept"}
    results = gossim.run(scenario(until={"time_s": 3.0}, faults=[crash]))
    assert results.activities["down_s"].tolist() == [0, 0.5, 0, 0]


def test_the_time_in_the_timeline_is_the_time_in_the_table(every: gossim.Results) -> None:
    timeline = every.timeline[every.timeline["activity"] != "message"]
    spans = (timeline["end_s"] - timeline["start_s"]).groupby([timeline[k] for k in ("arm", "worker", "activity")])
    first = every.activities[every.activities["seed"] == 0].set_index(["arm", "worker"])
    for (arm, worker, activity), seconds in spans.sum().items():
        assert seconds == pytest.approx(first.loc[(arm, worker), f"{activity}_s"], abs=1e-9)


@pytest.mark.parametrize("collective", ["ring", "ring_events"])
def test_a_ring_whose_messages_are_sent_shows_in_the_matrix(collective: str) -> None:
    results = gossim.run(scenario(algorithm={"name": "allreduce", "collective": collective}))
    pairs = {(row.sender, row.receiver) for row in results.exchanges.itertuples()}
    assert pairs == ({(0, 1), (1, 2), (2, 3), (3, 0)} if collective == "ring_events" else set())


def test_parameters_for_a_returning_worker_are_counted_without_a_sender() -> None:
    """`allreduce` gives it the common x by a formula."""
    crash = {"name": "crash", "workers": [1, 2], "at_s": 0.45, "back_after_s": 0.3, "parameters": "kept"}
    algorithm = {"name": "allreduce", "collective": "ring_events", "timeout_s": 0.4}
    results = gossim.run(scenario(algorithm=algorithm, faults=[crash], until={"time_s": 4.0}))
    last = results.probes.iloc[-1]
    assert last["messages_sent"] - results.exchanges["messages"].sum() == 2
    assert last["bytes_sent"] - results.exchanges["size_bytes"].sum() == 2 * 40  # parameters of 8 bytes: 5 of them


def test_retransmitted_messages_are_counted_again() -> None:
    network = {"latency_s": 0.01, "bandwidth_bytes_per_s": None, "loss": 0.3, "resend": True}
    results = gossim.run(scenario(network=network, until={"time_s": 3.0}))
    assert results.exchanges["messages"].sum() == results.probes["messages_sent"].iloc[-1]
    assert results.exchanges["messages"].sum() > 1.2 * results.exchanges["merged"].sum()


def test_staleness_of_exchanges_agrees_with_hand_arithmetic() -> None:
    """Two workers that push after every step of 1 s, over a link of 0.1 s: what comes is merged a second after it was
    sent, in which both have taken a step, in whatever order these instants were processed."""
    arm = only_arm(
        workers=2,
        until={"time_s": 10.0},
        compute={"time_s": 1.0},
        network={"latency_s": 0.1, "bandwidth_bytes_per_s": None},
        algorithm={"name": "gosgd_push", "push_probability": 1.0},
    )
    world = world_of(arm)
    for _ in world.event_loop(1000, 10**9):
        pass
    assert world.network.exchanges[0, 1].staleness() == (2.0, 1.0)
    assert world.network.exchanges[1, 0].staleness() == (2.0, 1.0)


def test_messages_of_very_many_pairs_are_counted_by_sender() -> None:
    links = [(sender, receiver) for sender in range(4) for receiver in (3, 1, 2, 0)]
    counted: dict[tuple[int, int | None], Exchange] = {
        link: Exchange(2 + sum(link), 10, link[1], 3, link[0]) for link in links
    }
    assert list(by_pair(counted, limit=16)) == sorted(links)
    together = by_pair(counted, limit=15)
    assert list(together) == [(sender, None) for sender in range(4)]
    for sender in range(4):
        own = [exchange for link, exchange in counted.items() if link[0] == sender]
        for name in Exchange.__slots__:
            assert getattr(together[sender, None], name) == sum(getattr(exchange, name) for exchange in own)
    assert total(together.values()) == total(counted.values())
    assert counted[0, 0] == Exchange(2, 10, 0, 3, 0)


@given(sends=st.lists(st.tuples(st.integers(0, 4), st.integers(0, 4)), max_size=60), limit=st.integers(1, 12))
def test_counting_needs_no_more_than_the_limit(sends: list[tuple[int, int]], limit: int) -> None:
    """And comes to what is found by adding up afterwards."""
    few: dict[Direction, Exchange] = {}
    all_of_them: dict[Direction, Exchange] = {}
    for sender, receiver in sends:
        for exchange in (exchange_of(few, sender, receiver, limit), exchange_of(all_of_them, sender, receiver, 10**9)):
            exchange.messages += 1
            exchange.size_bytes += receiver
    assert len(few) <= limit + len({sender for sender, _ in sends})
    assert list(by_pair(few, limit).items()) == list(by_pair(all_of_them, limit).items())


def test_traffic_of_many_pairs_is_counted_by_sender(tmp_path, pretend):
    small = scenario(until={"time_s": 3.0})
    apart = gossim.run(small)
    pretend.pairs_are_counted_up_to(3)
    folded = gossim.run(small, out=tmp_path / "out")
    assert folded.exchanges["receiver"].isna().all()
    pd.testing.assert_series_equal(
        folded.exchanges.groupby("sender")["messages"].sum(), apart.exchanges.groupby("sender")["messages"].sum()
    )
    assert folded.manifest["runs"][0]["staleness_s"] == apart.manifest["runs"][0]["staleness_s"]
    (together,) = staleness_by(folded.exchanges).to_dict("records")  # of a receiver that is not known
    assert together["merged"] == apart.exchanges["merged"].sum()
    assert together["staleness_s"] == pytest.approx(folded.manifest["runs"][0]["staleness_s"])
    pd.testing.assert_frame_equal(gossim.Results.open(tmp_path / "out").exchanges, folded.exchanges)


def test_runs_of_earlier_versions_are_read(tmp_path: Path) -> None:
    written = gossim.run(scenario(), out=tmp_path)
    newer = [name for name, columns in LATER.items() if len(columns) == len(TABLES.get(name, ()))]
    of_earlier_version(tmp_path, *newer)
    for name in (LATER.keys() & TABLES) - set(newer):
        path = tmp_path / f"{name}.parquet"
        pd.read_parquet(path).drop(columns=list(LATER[name])).to_parquet(path, index=False)
    again = gossim.Results.open(tmp_path)
    for name, recorded in TABLES.items():
        frame = getattr(again, name)
        assert [str(dtype) for dtype in frame.dtypes] == [column.dtype for column in recorded]
    assert again.exchanges.empty
    assert again.activities.empty
    assert again.timeline["receiver"].isna().all()
    later = sorted(LATER["probes"])
    assert again.probes[later].isna().all(axis=None)
    pd.testing.assert_frame_equal(again.probes.drop(columns=later), written.probes.drop(columns=later))
    assert set(again.plot()) == USUAL_FIGURES - {"time_shares"}
    pd.read_parquet(tmp_path / "workers.parquet").drop(columns=["busy_s"]).to_parquet(tmp_path / "workers.parquet")
    with pytest.raises(InputError, match=r"workers.parquet does not have the columns"):
        gossim.Results.open(tmp_path)


def test_runs_without_bytes_carried_can_be_read_and_replayed(tmp_path: Path) -> None:
    """The columns of this version alone are missing; the clock that runs again repeats the others."""
    written = gossim.run(scenario(), out=tmp_path)
    new = {"bytes_carried", "utilisation", "up_utilisation", "down_utilisation"}
    for name in ("probes", "exchanges", "activities"):
        path = tmp_path / f"{name}.parquet"
        frame = pd.read_parquet(path)
        frame.drop(columns=[*(new & set(frame.columns))]).to_parquet(path, index=False)
    again = gossim.Results.open(tmp_path)
    assert again.activities["up_utilisation"].isna().all()
    assert again.exchanges["messages"].equals(written.exchanges["messages"])
    again.weights("arm", seed=0)


def test_many_workers_are_aggregated_in_figures() -> None:
    changes: dict[str, Any] = {"workers": 40, "until": {"time_s": 1.0}}
    (axes,) = figure_of(gossim.run(scenario(**changes)), "time_shares").axes
    assert [label.get_text() for label in axes.get_yticklabels()] == ["all 40"]


@pytest.mark.parametrize(("factor", "bars"), [(1, ["all 3"]), (2, ["0", "1", "2"])])
def test_workers_that_spend_their_time_alike_share_a_bar(factor: int, bars: list[str]) -> None:
    compute = {"time_s": 0.1, "stragglers": [{"workers": [0], "factor": factor}]}
    results = gossim.run(scenario(workers=3, compute=compute, algorithm={"name": "allreduce"}), gradients=False)
    (axes,) = figure_of(results, "time_shares").axes
    assert [label.get_text() for label in axes.get_yticklabels()] == bars


@pytest.mark.sample("0.002-gosgd_push", "0.3-adpsgd", "0.3-gosgd_pull", "0.3-dpsgd", "0.3-easgd")
@pytest.mark.parametrize(
    "own",
    [
        {"name": "adpsgd"},
        {"name": "gosgd_pull", "pull_probability": 0.5},
        {"name": "gosgd_push", "push_probability": 0.5},
        {"name": "dpsgd", "order": "combine_then_adapt"},
        {"name": "easgd", "period": 2, "moving_rate": 0.1},
    ],
    ids=lambda own: own["name"],
)
@pytest.mark.parametrize("latency_s", [0.002, 0.3])
def test_staleness_counts_the_steps_between_sending_and_merging(
    own: dict[str, Any], latency_s: float, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Counted as they happen, event by event: those of one instant in their order."""
    network = {"latency_s": latency_s, "bandwidth_bytes_per_s": 1e5, "sharing": "fair"}
    world = world_of(only_arm(algorithm=own, network=network, until={"time_s": 20.0}), stepwise=True)
    sent: dict[Any, int] = {}
    ages: list[int] = []
    send, merged = world.network.send, world.network.merged

    def sending(message: Any, *arguments: Any, **more: Any) -> None:
        sent[message] = world.gradient_steps
        send(message, *arguments, **more)

    def merging(message: Any) -> None:
        ages.append(world.gradient_steps - sent[message])
        merged(message)

    monkeypatch.setattr(world.network, "send", sending)
    monkeypatch.setattr(world.network, "merged", merging)
    for _ in world.event_loop(10**9, 10**9):
        pass
    steps, _ = world.staleness()
    assert len(ages) > 50
    assert steps == pytest.approx(sum(ages) / len(ages), abs=1e-9)


def test_links_that_carry_nothing_have_a_utilisation_of_0():
    activities = gossim.run(scenario(algorithm={"name": "sgd"}), gradients=False).activities
    assert (activities[["up_utilisation", "down_utilisation"]] == 0).all(axis=None)


@pytest.mark.parametrize("executor", ["batched", "reference"])
def test_a_message_that_is_merged_as_it_is_sent_is_not_stale(executor):
    data = {
        "workers": 4,
        "topology": "ring",
        "until": {"steps": 20},
        "problem": {"model": "quadratic"},
        "optimizer": {"learning_rate": 0.1},
        "arms": ["gradient_tracking"],
    }
    exchanges = gossim.run(data, executor=executor).exchanges
    assert exchanges["merged"].tolist() == [20] * 8
    assert exchanges["staleness_s"].tolist() == exchanges["staleness_steps"].tolist() == [0] * 8
