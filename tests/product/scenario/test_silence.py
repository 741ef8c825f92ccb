"""Nothing in a scenario, in its files or on the command line is silently ignored."""

from __future__ import annotations

import copy
from pathlib import Path
from typing import Any

import pytest

from gossim import Scenario, ScenarioError, run
from support.files import read_yaml
from support.present import present
from support.scenarios import BASE, scenario, set_at
from support.sweeps import sweep_of

pytestmark = pytest.mark.usefixtures("sparse_distances")

SGD = {"algorithm": {"name": "sgd"}}
ALL_PINNED = {"one": {**SGD, "optimizer": {"learning_rate": 0.1}}, "two": {**SGD, "optimizer": {"learning_rate": 0.2}}}


def test_an_integer_may_have_an_exponent() -> None:
    text = """
    {workers: 4e0, seed: 2.0, repeats: 1e1, until: {gradient_steps: 1e3},
     network: {latency_s: 0, bandwidth_bytes_per_s: null, message_bytes: 1.4e10},
     compute: {time_s: 1, stragglers: [{workers: [3.0], factor: 2}]},
     arms: {local: {algorithm: {name: local_sgd, period: 1e1}, workers: 2.0}, all: {algorithm: {name: sgd}}}}
    """
    parsed = scenario(**read_yaml(text))
    assert (parsed.workers, parsed.seed, parsed.repeats, parsed.until.gradient_steps) == (4, 2, 10, 1000)
    assert present(parsed.arms["local"].network).message_bytes == 14_000_000_000
    assert parsed.arms["local"].algorithm.model_dump()["period"] == 10
    assert [arm.compute.stragglers[0].workers for arm in parsed.arms.values()] == [(), (3,)]
    assert type(parsed.workers) is int


@pytest.mark.parametrize("value", [1.5, 1e17, float("inf"), float("nan"), "3.5", True, "1_0"])
@pytest.mark.parametrize("key", ["workers", "repeats", "seed", "until.gradient_steps"])
def test_non_integers_are_rejected(key: str, value: Any) -> None:
    sections = {"until": {"gradient_steps": value}} if "." in key else {key: value}
    with pytest.raises(ScenarioError, match=f"{key} = .*: must be an integer"):
        scenario(**sections)


CELLS = [
    ("worker,seconds\n0,1,5\n", "line 2: has 3 cells, but the header has 2; 1,5 may be the number 1.5"),
    ("seconds,worker\n1,2\n1,2,3\n", "line 3: has 3 cells, but the header has 2"),
    ("seconds,seconds\n1,2\n", "has 2 columns 'seconds'; which one do you mean?"),
    ('worker,seconds\n0,"1,500"\n', "line 2: seconds = '1,500': may be 1.5 or 1500"),
    ('seconds\n"1"5\n', "line 2: is not valid CSV"),
    ('seconds\n"1\n2\n', "is not valid CSV"),
    ("seconds\n1_000\n", "line 2: seconds = '1_000': must be a number > 0"),
    ("seconds\n1e400\n", "line 2: seconds = '1e400': must be a number > 0"),
    ("seconds\nnan\n", "line 2: seconds = 'nan': must be a number > 0"),
    ("seconds\n1 s\n2\n", "line 2: seconds = '1 s': must be a number > 0"),
    ("worker,seconds\n\n\n1,\n", "line 4: seconds = '': must be a number > 0"),
    ("time;worker\n1;2\n", "has no column 'seconds'"),
    ("0.102\n0.11\n", "line 1: has only numbers (0.102), but must be a header that names the columns"),
]


@pytest.mark.parametrize(("content", "message"), CELLS)
def test_bad_cells_of_a_file_are_rejected_with_their_line(content: str, message: str, tmp_path: Path) -> None:
    path = tmp_path / "times.csv"
    path.write_text(content)
    with pytest.raises(ScenarioError) as caught:
        scenario(compute={"time_s": {"distribution": "empirical", "file": str(path), "column": "seconds"}})
    assert message in str(caught.value)


def test_an_incomplete_row_is_not_read_as_a_permanent_outage(tmp_path: Path) -> None:
    path = tmp_path / "outages.csv"
    fault = {"name": "availability", "file": str(path), "parameters": "kept"}
    path.write_text("worker,down_s,up_s\n1,5,\n")
    assert scenario(faults=[fault]).faults
    path.write_text("worker,down_s,up_s\n1,5\n")
    with pytest.raises(ScenarioError, match="line 2: has 2 cells, but the header has 3"):
        scenario(faults=[fault])


def test_lines_are_counted_as_editors_do(tmp_path: Path) -> None:
    path = tmp_path / "latency.csv"
    path.write_text("\n0,1\n\n-1,0\n")
    with pytest.raises(ScenarioError, match="line 4, column 1: '-1': must be a number of seconds"):
        scenario(workers=2, network={"latency_s": {"matrix": str(path)}, "bandwidth_bytes_per_s": None})


def test_a_change_that_every_arm_overrides_is_rejected() -> None:
    base = scenario(arms=ALL_PINNED)
    for path, value in [("optimizer.learning_rate", 0.7), ("optimizer", {"learning_rate": 0.7})]:
        with pytest.raises(ScenarioError, match=f"{path} = .*: has no effect: every arm overrides it"):
            base.override({path: value, "workers": 2})
    assert base.override({"optimizer.learning_rate": 0.05}) == base  # it is that already
    assert present(base.override({"arms.one.optimizer.learning_rate": 0.7}).arms["one"].optimizer).learning_rate == 0.7
    optimizer: Any = base.override({"optimizer.momentum": 0.7}).arms["two"].optimizer
    assert optimizer.momentum == 0.7
    assert scenario(arms={**ALL_PINNED, "free": SGD}).override({"optimizer.learning_rate": 0.7})
    assert base.override({"title": "other", "seed": 7, "dtype": "float32"}).arms["one"].dtype == "float32"


def test_a_key_inside_a_scalar_cannot_be_set() -> None:
    base = scenario(topology="ring")
    for path, rule in [("topology.degree", "'topology' is ring"), ("network.latency_s.scale", "'latency_s' is 0.01")]:
        with pytest.raises(ScenarioError, match=f"{path} = 3: {rule}, not a mapping or a list; set it as a whole"):
            base.override({path: 3})
    assert base.override({"compute.time_s.scale": 3}).compute.model_dump()["time_s"]["scale"] == 3
    assert present(base.override({"target.test_loss": 2}).target).test_loss == 2


@pytest.mark.parametrize("item", ["churn", 3, None, 0.5, True])
def test_a_scalar_list_item_is_set_as_a_whole(item: object) -> None:
    with pytest.raises(
        ScenarioError, match=r"faults\.0\.at_s = 3: '0' is .*, not a mapping or a list; set it as a whole"
    ):
        set_at({"faults": [item]}, "faults.0.at_s", 3, "a.yaml")


def test_points_of_a_sweep_that_are_the_same_run_are_rejected() -> None:
    data = {**copy.deepcopy(BASE), "arms": ALL_PINNED}
    rule = (
        "sweep: optimizer.learning_rate = 0.3 and optimizer.learning_rate = 0.4 are the same run: every arm overrides"
    )
    with pytest.raises(ScenarioError, match=rule):
        sweep_of({**data, "sweep": {"optimizer.learning_rate": [0.3, 0.4]}})
    with pytest.raises(ScenarioError, match="title = b and title = c are the same run"):
        sweep_of({**data, "sweep": {"title": ["b", "c"]}})
    with pytest.raises(ScenarioError, match="workers = 4 and workers = 4.0 are the same run"):
        sweep_of({**copy.deepcopy(BASE), "sweep": {"workers": [4, 4.0]}})


def test_a_target_that_some_arms_do_not_measure_causes_a_warning() -> None:
    blind = {"other": SGD, "blind": {**SGD, "problem": {"model": {"name": "noise", "dim": 3}}}}
    parsed = scenario(arms=blind, target={"test_loss": 0.5})
    assert parsed.warnings == ["target.test_loss = 0.5: is not measured in arm blind"]
    assert Scenario.parse(parsed.to_data()).warnings == parsed.warnings


LEARNED = {"model": {"name": "logistic"}, "data": {"name": "digits"}, "batch_size": 8}
OTHERS: list[tuple[dict[str, Any], tuple[str, ...]]] = [
    ({"loss": "own:smoothed"}, ("test_loss",)),
    ({"data": {"name": "mnist5k"}}, ("test_loss", "test_accuracy")),
    ({"loss": "cross_entropy", "data": {"partition": {"name": "shards", "per_worker": 2}}}, ()),
]


@pytest.mark.parametrize(("other", "unlike"), OTHERS)
def test_measures_of_different_losses_or_data_are_not_compared(other: dict[str, Any], unlike: tuple[str, ...]) -> None:
    data = {**BASE, "problem": LEARNED, "arms": {"plain": SGD, "other": {**SGD, "problem": other}}}
    told = Scenario.parse(data).warnings
    assert [warning.partition(" (")[0] for warning in told] == [
        "problem: the loss does not mean the same in all arms"
    ] * bool(unlike)
    for measure in ("test_loss", "test_accuracy"):
        if measure not in unlike:
            assert Scenario.parse({**data, "target": {measure: 0.5}}).target
            continue
        with pytest.raises(
            ScenarioError, match=f"target.{measure} = 0.5: does not mean the same in all arms .arm plain: "
        ):
            Scenario.parse({**data, "target": {measure: 0.5}})


def test_a_sweep_over_losses_causes_a_warning() -> None:
    data = {**BASE, "problem": LEARNED, "arms": {"plain": SGD}}
    assert not sweep_of({**data, "sweep": {"problem.batch_size": [4, 8]}}).warnings
    (told,) = sweep_of({**data, "sweep": {"problem.loss": ["cross_entropy", "own:smoothed"]}}).warnings
    assert told.startswith("problem: the loss does not mean the same at all points (problem.loss = cross_entropy: {")


@pytest.mark.parametrize(
    ("algorithm", "is_ignored"),
    [
        ({"name": "slowmo", "period": 3, "base": "local_sgd"}, True),
        ({"name": "slowmo", "period": 1}, True),
        ({"name": "gossip_pga", "period": 1}, True),
        ({"name": "slowmo", "period": 3}, False),
        ({"name": "gossip_pga", "period": 3}, False),
    ],
)
def test_a_topology_causes_a_warning_if_and_only_if_it_changes_nothing(algorithm, is_ignored):
    problem = {"model": {"name": "quadratic", "dim": 2, "gradient_noise": 1}}
    complete = scenario(problem=problem, arms={"arm": {"algorithm": algorithm}})
    chain = complete.override({"topology": "chain"})
    assert run(chain).probes.equals(run(complete).probes) == is_ignored
    assert any(warning.startswith("topology") for warning in chain.warnings) == is_ignored


@pytest.mark.parametrize("aggregate", ["mean", "median", "trimmed_mean", {"name": "clipping", "radius": 1}])
def test_a_mixing_rule_causes_a_warning_if_and_only_if_it_changes_nothing(aggregate):
    problem = {"model": {"name": "quadratic", "dim": 2, "gradient_noise": 1}}
    default = scenario(problem=problem, topology={"name": "ring"}, algorithm={"name": "dpsgd", "aggregate": aggregate})
    lazy = default.override({"topology.mixing": "lazy"})
    is_ignored = run(lazy).probes.equals(run(default).probes)
    assert any(warning.startswith("topology.mixing") for warning in lazy.warnings) == is_ignored


def local_loss(x, worker):
    return ((x - worker) ** 2).sum()


def shared_loss(x):
    return ((x - 1) ** 2).sum()


@pytest.mark.parametrize(
    "other", [{"workers": 1}, {"byzantine": {"name": "sign_flipped", "workers": [3]}}], ids=["fewer", "byzantine"]
)
@pytest.mark.parametrize(
    "model",
    [
        {"name": "quadratic", "dim": 2, "optimum": {"linspace": [0, 9]}},
        {"name": "quadratic", "dim": 2, "optimum": {"distribution": "norm"}},
        {"name": "quadratic", "dim": 2, "optimum": [0, 9], "spectrum": [1, 2]},
        {"name": "objective", "dim": 2, "loss": f"{__name__}:local_loss"},
        {"name": "objective", "dim": 2, "loss": f"{__name__}:shared_loss"},
    ],
    ids=["spaced", "drawn", "shared", "local function", "shared function"],
)
def test_arms_are_compared_if_and_only_if_they_have_the_same_loss_at_the_same_point(model, other):
    gossip = {"algorithm": {"name": "dpsgd"}}
    problem = {"model": model | {"start": [3, 5]}}
    parsed = scenario(problem=problem, until={"time_s": 0.1}, arms={"all": gossip, "other": gossip | other})
    first, second = run(parsed).probes.groupby("arm")["train_loss"].first()
    differ = first != pytest.approx(second)
    assert bool(parsed.unlike("train_loss")) == differ
    assert any("its own objective" in warning for warning in parsed.warnings) == differ


def fedavg(clients_per_round: float) -> Scenario:
    return scenario(workers=20, algorithm={"name": "local_sgd", "period": 2, "clients_per_round": clients_per_round})


def test_the_fraction_for_all_clients_causes_a_warning() -> None:
    (warning,) = fedavg(1.0).warnings
    assert "clients_per_round = 1.0: is a count, not a fraction, so one client trains; write 20 for all" in warning
    assert fedavg(1).warnings == fedavg(2.0).warnings == []


@pytest.mark.parametrize(("fraction", "count"), [(0.1, 2), (0.33, 7), (0.001, 1)])
def test_a_fraction_of_the_clients_is_rejected_with_its_count(fraction: float, count: int) -> None:
    with pytest.raises(ScenarioError, match=f"is a count, not a fraction: for {fraction} of 20 workers, write {count}"):
        fedavg(fraction)
