"""Every recipe of docs/guides/recipes.md runs, and errors lead from a first draft to a valid scenario."""

import logging
import re

import numpy as np
import pytest
import yaml

import gossim
from support.commands import ROOT
from support.files import read_yaml

PAGE = (ROOT / "docs" / "guides" / "recipes.md").read_text(encoding="utf-8")
(_, BASE), *RECIPES = re.findall(r"((?:^.+\n)+)\n```yaml\n((?s:.*?))```", PAGE, re.MULTILINE)
NAMES = [re.search(r"\*\*(.*?)[:?.]?\*\*", text)[1] for text, _ in RECIPES]

AVERAGING = {
    "workers": 2,
    "until": {"time_s": 2},
    "problem": "average",
    "compute": {"time_s": 0.1},
    "arms": ["gosgd_push"],
}


def with_recipe(text, recipe):
    scenario = read_yaml(BASE) | read_yaml(recipe)
    if "Remove `optimizer`" in text:
        del scenario["optimizer"]
    return scenario


def error_of(**changes):
    with pytest.raises(gossim.InputError) as raised:
        gossim.Scenario.parse(AVERAGING | changes)
    return str(raised.value)


def suggested(error):
    return yaml.safe_load(re.search(r"write `(.*?)`", error)[1])


@pytest.mark.system
@pytest.mark.parametrize(("text", "recipe"), RECIPES, ids=NAMES)
def test_a_recipe_runs_and_takes_steps(text, recipe):
    scenario = with_recipe(text, recipe) | {"repeats": 1}
    assert 2 <= len(recipe.splitlines()) <= 6 or "average" in recipe

    if "sweep" in scenario:
        rows = gossim.sweep(scenario, quiet=True, jobs=1).table
    else:
        rows = gossim.run(scenario, quiet=True, jobs=1).summary()
    assert (rows["gradient_steps"] > 0).all()


@pytest.mark.system
def test_the_recipe_for_the_worst_worker_averages_the_last_two_evaluations(folder):
    recipe = next(each for each in RECIPES if "worst worker" in each[0])
    (folder / "mine.yaml").write_text(yaml.safe_dump(with_recipe(*recipe) | {"repeats": 1}), encoding="utf-8")
    names = {"gossim": gossim}
    exec(re.search(r"(?s)```python\n(.*?)```", PAGE)[1], names)

    rows = names["results"].own_models.query("arm == 'gosgd_push' and time_s >= 15")
    workers = rows.pivot(index="time_s", columns="worker", values="test_accuracy").mean()
    assert list(names["scores"].loc["gosgd_push", 0]) == pytest.approx([workers.mean(), workers.min()])


@pytest.mark.parametrize("key", ["failures", "faults"])
def test_one_error_gives_the_whole_crash(key):
    fix = suggested(error_of(**{key: [{"workers": [0], "at_s": 1, "duration_s": 10}]}))
    (crash,) = gossim.Scenario.parse(AVERAGING | fix).faults
    assert (crash.workers, crash.at_s, crash.back_after_s) == ((0,), 1, 10)


def test_no_fix_is_offered_that_would_drop_a_value():
    assert "write `faults" not in error_of(faults=[{"name": "crash", "worker": 0, "at_s": 2, "time_s": 3}])


def test_the_suggested_normal_distribution_is_valid():
    fix = suggested(error_of(compute={"time_s": {"distribution": "norm", "loc": 0.3, "scale": 0.07}}))
    time_s = gossim.Scenario.parse(AVERAGING | {"compute": {"time_s": fix}}).compute.time_s
    assert time_s.quantile(0.5) == pytest.approx(0.3, rel=1e-4)
    assert time_s.quantile(0.8413) == pytest.approx(0.37, rel=1e-3)


def test_a_cutoff_at_zero_may_round_below_it():
    section = {"distribution": "truncnorm", "a": -0.3 / 0.07, "b": 9, "loc": 0.3, "scale": 0.07}
    section["a"] *= 1 + 2e-16
    assert section["a"] * 0.07 + 0.3 < 0
    assert gossim.Scenario.parse(AVERAGING | {"compute": {"time_s": section}}).compute.time_s.quantile(0.01) > 0
    assert "cannot be negative" in error_of(compute={"time_s": section | {"a": -4.3}})


def test_a_guess_comes_with_the_valid_keys():
    assert "did you mean 'time_s'? Valid here: " in error_of(until={"tme_s": 2})


def test_no_hint_offers_a_size_as_the_model():
    error = error_of(problem={"name": "timing", "model_size": "100MB"})
    assert "`problem: none`" in error
    assert "model: 100MB" not in error


def test_a_key_that_cannot_be_varied_names_a_sweep_if_that_can():
    scenario = gossim.Scenario.parse(AVERAGING | {"target": {"consensus_distance": 0.1}})
    with pytest.raises(gossim.InputError, match=r"sweep: \{target.consensus_distance: "):
        gossim.run(scenario, vary={"target.consensus_distance": [0.1, 0.01]})
    with pytest.raises(gossim.InputError, match="share it$"):
        gossim.run(scenario, vary={"repeats": [1, 2]})


def test_rows_give_the_run_of_the_same_matrix_in_a_file(tmp_path):
    (tmp_path / "latency.csv").write_text("0,30,500\n70,0,10\n20,250,0\n")
    (tmp_path / "bandwidth.csv").write_text("0,1,2\n3,0,4\n5,6,0\n")

    def probes(latency, bandwidth, out):
        network = {
            "latency_s": {"matrix": latency, "unit": "ms"},
            "bandwidth_bytes_per_s": {"matrix": bandwidth, "unit": "kbit/s"},
        }
        gossim.run(AVERAGING | {"workers": 3, "network": network}, tmp_path / out, figures=False, quiet=True, jobs=1)
        return gossim.Results.open(tmp_path / out).probes

    from_files = probes(str(tmp_path / "latency.csv"), str(tmp_path / "bandwidth.csv"), "files")
    from_rows = probes([[None, 30, "0.5 s"], [70, 0, 10], [20, 250, 0]], [[0, 1, 2], [3, 0, 4], [5, 6, 0]], "rows")
    assert from_rows.equals(from_files)


@pytest.mark.parametrize(
    ("rows", "rule"),
    [
        ([], "must be square"),
        ([[0, 1], [1]], "must be square"),
        ([[0, 1], [-1, 0]], "matrix.1.0 = -1"),
        ([[0, None], [1, 0]], "from worker 0 to worker 1: must be a number"),
        ([[0, "1 MB"], [1, 0]], "from worker 0 to worker 1"),
        ([[0]], "has 1 rows, and there are 2 workers"),
    ],
)
def test_bad_rows_are_rejected(rows, rule):
    assert rule in error_of(network={"latency_s": {"matrix": rows}})


@pytest.mark.parametrize("others", [{}, {"bandwidth_bytes_per_s": None}])
def test_an_array_is_read_like_its_rows(others):
    rows = [[0, 0.25], [0.5, 0]]
    scenarios = [AVERAGING | {"network": {"latency_s": {"matrix": each}} | others} for each in (rows, np.array(rows))]
    from_rows, from_array = map(gossim.Scenario.parse, scenarios)
    assert from_array.network == from_rows.network


CHAIN = {"name": "edge_list", "directed": True, "weighted": True, "edges": [[0, 1, 0.5], [1, 2, 0.25]]}


@pytest.mark.parametrize("workers", [3, 4])
def test_edges_need_not_be_connected_if_they_need_not_average(workers):
    values = [10, 20, 40, 80][:workers]
    scenario = {"workers": workers, "until": {"steps": 6}, "arms": ["dpsgd"], "dtype": "float64"}
    scenario |= {"problem": {"model": {"name": "average", "values": values}}}
    results = gossim.run(scenario | {"topology": CHAIN | {"must_average": False}}, quiet=True, jobs=1)

    matrix = np.array([[1, 0, 0, 0], [0.5, 0.5, 0, 0], [0, 0.25, 0.75, 0], [0, 0, 0, 1]])[:workers, :workers]
    assert results.values()[-1].ravel() == pytest.approx(np.linalg.matrix_power(matrix, 6) @ values)


def test_the_error_says_where_must_average_belongs():
    error = error_of(workers=3, arms=["dpsgd"], topology=CHAIN)
    assert "write `must_average: false` in its topology" in error


class OnlyGossips(gossim.Algorithm):
    waits: bool = True
    first_step_after: int = 10**9

    def worker(self, w):
        for _ in range(self.first_step_after):
            if self.waits:
                yield w.wait(1)
            w.x = yield from w.gossip(w.x)
        while True:
            w.step((yield from w.compute_gradient()))


@pytest.mark.system
@pytest.mark.parametrize("waits", [True, False])
def test_a_long_warm_up_finishes_with_one_warning(waits, caplog):
    scenario = AVERAGING | {"workers": 10, "topology": "ring", "until": {"steps": 5}, "network": {"latency_s": 0.01}}
    for rounds, warnings in ((1500, 0), (2300, 1)):
        late = OnlyGossips(waits=waits, first_step_after=rounds)
        results = gossim.run(scenario | {"arms": [late], "repeats": 2}, quiet=True, jobs=1)
        assert results.summary()["gradient_steps"].item() == 50
        assert caplog.text.count("has not computed a gradient in over 2,000 rounds") == warnings


@pytest.mark.system
def test_a_run_without_steps_warns_while_it_runs(monkeypatch):
    def interrupt(record):
        raise KeyboardInterrupt(record.getMessage())

    monkeypatch.setattr(logging.getLogger("gossim"), "handle", interrupt)
    scenario = AVERAGING | {"workers": 10, "topology": "ring", "until": {"steps": 5}, "network": {"latency_s": 0.01}}
    with pytest.raises(KeyboardInterrupt, match=r"gossip is no step.*set until.time_s"):
        gossim.run(scenario | {"arms": [OnlyGossips()]}, quiet=True, jobs=1)
