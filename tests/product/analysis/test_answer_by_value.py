"""A varied run and a sweep of the same question give one answer, and each value is compared as a run would be."""

import html
import json
import re

import pytest

import gossim
from support.commands import gossim_command
from support.known_winners import Fails
from support.shown import screen
from support.stored import unpacked

pytestmark = pytest.mark.system

FACTOR = "compute.stragglers.0.factor"
LATENCY = "network.latency_s"
RATE = "optimizer.learning_rate"
BACKUP = {"algorithm": {"name": "allreduce", "backup": 1}, "optimizer": {"learning_rate": 0.05}}
SCENARIO = {
    "workers": 4,
    "repeats": 3,
    "until": {"time_s": 5},
    "target": {"train_loss": 0.3},
    "problem": {"model": {"name": "quadratic", "dim": 4, "condition_number": 4, "gradient_noise": 0.1}},
    "optimizer": {"learning_rate": 0.1},
    "compute": {"time_s": 0.1, "stragglers": [{"workers": [-1], "factor": 5}]},
    "network": {"latency_s": 0.001, "bandwidth_bytes_per_s": None},
    "probe": {"every_s": 0.1},
    "arms": {"adpsgd": "adpsgd", "allreduce": "allreduce"},
}
EQUAL_WORK = {"target": None, "until": {"steps": 12}}
EASY = {f"{name}_easy": {"algorithm": name, "compute": {"stragglers": []}} for name in SCENARIO["arms"]}

# With a slowdown f and free links, all-reduce takes 40 / f steps per second, and workers that never wait 30 + 10 / f.
TIMING = {
    "workers": 4,
    "until": {"time_s": 72},
    "problem": "none",
    "compute": {"time_s": 0.1, "stragglers": [{"workers": [0], "factor": 2}]},
    "network": {"latency_s": 0, "bandwidth_bytes_per_s": None, "message_bytes": 1000},
    "arms": ["allreduce", "sgd"],
}


def varied(grid, scenario=SCENARIO, **changes):
    try:
        return gossim.run(scenario | changes, vary=grid, quiet=True, jobs=1)
    except gossim.RunError as error:
        return error.results


def swept(grid, scenario=SCENARIO, **changes):
    return gossim.sweep(scenario | changes, grid, quiet=True, jobs=1)


def headline(results):
    return " ".join(str(results).split("\n\n")[0].split())


def table(results):
    """Return the printed lines of the table."""
    return next(part for part in str(results).split("\n\n") if re.search(r"(?m)\barm  |comparison$", part)).splitlines()


def cells(results):
    """Return the cells of each row in a notebook."""
    body = results._repr_html_().split("<tbody>")[1].split("</tbody>")[0]
    return [
        [html.unescape(cell) for cell in re.findall(r"<t[hd][^>]*>(.*?)</t", row)] for row in body.split("</tr>")[:-1]
    ]


CASES = {
    "miss": ({FACTOR: [3, 1, 40]}, {}),
    "equal_work": ({FACTOR: [1, 4]}, EQUAL_WORK),
    "no_arm_reaches": ({FACTOR: [1, 4]}, {"target": {"train_loss": 1e-9}, "repeats": 1}),
    "failed": ({FACTOR: [1, 4]}, {"arms": {"adpsgd": "adpsgd", "fails": Fails}, "repeats": 1}),
    "two_conditions": ({FACTOR: [1, 4], LATENCY: [0.001, 0.05]}, {"repeats": 1}),
    "both_kinds": ({RATE: [0.03, 0.1], FACTOR: [1, 4]}, {"repeats": 1}),
    "own_setting": ({"arms.adpsgd.optimizer.learning_rate": [0.03, 1e38]}, {"repeats": 1}),
    "other_cluster": ({LATENCY: [0.001, 0.01]}, {"arms": EASY | SCENARIO["arms"], "repeats": 1}),
    "workers": ({"workers": [2, 6]}, {"arms": SCENARIO["arms"] | {"alone": {"algorithm": "sgd", "workers": 1}}}),
}


@pytest.mark.sample("miss", "equal_work", "failed", "both_kinds", "other_cluster")
@pytest.mark.parametrize("case", CASES)
def test_a_varied_run_and_a_sweep_have_the_same_headline_and_table(case):
    grid, changes = CASES[case]
    run, sweep = varied(grid, **changes), swept(grid, **changes)
    assert headline(run) == headline(sweep)
    assert table(run) == table(sweep)
    assert cells(run) == cells(sweep)
    assert headline(run).split(". ")[0] in html.unescape(sweep._repr_html_())
    assert not re.search(r"\w(?<!repeats)=\d|\bnan\b|\binf\b", " ".join([headline(run), *table(run)]))
    if len(changes.get("arms", "two")) <= 3 and case != "workers":
        assert max(map(len, table(run))) <= 80
        assert sum(bool(re.search(r"\barm  ", line)) for line in table(run)) == 1  # it is not split


def test_the_factors_follow_the_closed_form_in_the_given_order():
    results = swept({FACTOR: [9, 3]}, TIMING)
    assert headline(results) == "With straggler factor 9 and 3, sgd is 7.0× and 2.5× as fast as allreduce."
    assert [row[:5] for row in cells(results)] == [
        ["9", "allreduce", "4.44", "baseline", "67"],
        ["", "sgd", "31.1", "7.0× faster", "0"],
        ["3", "allreduce", "13.3", "baseline", "50"],
        ["", "sgd", "33.3", "2.5× faster", "0"],
    ]
    assert "allreduce spends 67% of the time waiting and 33% computing (with straggler factor 9)" in screen(results)


def test_each_value_has_the_baseline_and_the_verdict_of_its_own_run():
    changes = {"arms": SCENARIO["arms"] | {"backup": BACKUP}, "repeats": 4, "until": {"time_s": 8}}
    rows = cells(varied({FACTOR: [1, 5]}, **changes))
    for factor, block in ((1, rows[:3]), (5, rows[3:])):
        alone = gossim.run(gossim.load(SCENARIO | changes).override({FACTOR: factor}), quiet=True)
        assert [row[3] for row in block] == [row[2] for row in cells(alone)]
    assert [row[1] for row in rows if row[3] == "baseline"] == ["allreduce", "backup"]


def test_a_miss_is_called_a_miss_and_two_misses_have_no_winner():
    results = varied({"compute.time_s": [0.1, 0.2, 5]})
    assert re.search(r"200 ms, adpsgd reaches .*, and allreduce misses it\. .* 5 s, neither", headline(results))
    assert "≥" not in str(results)
    assert sorted(row[2:4] for row in cells(results)[-2:]) == [["missed", "baseline"], ["missed", "–"]]
    final = results.probes.query("arm == 'adpsgd (time_s=5)'").groupby("seed")["train_loss"].last().median()
    assert f"{final:.3g}" in cells(results)[-2]


def test_one_lucky_seed_does_not_make_the_time_decide():
    losses = varied(None, arms=["allreduce"], target=None).probes.groupby("seed")["train_loss"].min().sort_values()
    results = swept({LATENCY: [0.001]}, arms=["allreduce"], target={"train_loss": losses.iloc[:2].mean()})
    assert results.table["time_to_target_s"].count() == 1
    assert re.match(r"No arm reaches .* in most seeds\. .* allreduce has train loss", headline(results))


def test_an_untested_difference_has_its_ratio_and_a_mark():
    results = varied({FACTOR: [3]}, repeats=1)
    gossip_s, sync_s = results.summary()["time_to_model_s"]
    assert cells(results)[0][3] == f"{sync_s / gossip_s:.1f}× faster"
    assert "(untested)" in table(results)[1]
    assert str(results).count("untested") == 1
    assert headline(results).endswith("that needs repeats=3.")


def test_many_values_get_a_short_headline_and_one_row_per_point():
    results = swept({FACTOR: [1, 3, 9], "workers": [2, 3, 4, 5, 6]}, TIMING)
    assert len(cells(results)) == 15
    assert cells(results)[-1][:2] == ["9", "6"]
    assert cells(results)[-1][-1] == f"{(5 * 9 + 1) / 6:.1f}× faster"

    alternating = swept({"workers": [2, 4], FACTOR: [1, 9]}, TIMING)
    assert headline(alternating) == (
        "With workers 4 and straggler factor 9, sgd is 7.0× as fast as allreduce. "
        "This is the largest of the 2 leads of sgd. Otherwise, the arms tie at 2 points."
    )


def test_an_arm_without_a_step_has_no_ratio():
    results = swept({FACTOR: [2, 20]}, TIMING, until={"time_s": 1})
    assert headline(results).endswith("factor 20, allreduce completes no step, unlike sgd.")
    assert cells(results)[2][2:4] == ["0", "baseline"]
    assert cells(results)[3][3] == "faster"


def test_the_command_prints_the_answer_and_each_diagnosis_once(folder):
    scenario = SCENARIO | {"repeats": 1, "optimizer": {"learning_rate": 0}, "sweep": {FACTOR: [1, 1.5]}}
    (folder / "s.yaml").write_text(json.dumps(scenario))
    done = gossim_command("sweep", "s.yaml", "--jobs=1", "--out=out", cwd=folder)
    assert done.stdout.startswith(str(gossim.sweep(folder / "s.yaml", out=folder / "out", quiet=True)))
    assert "learned nothing" not in done.stderr
    assert done.stdout.count("Diagnosis of") == 1


def test_the_sentences_of_a_varied_run_test_each_value_separately():
    results = varied({FACTOR: [2, 3]})
    factors = [row[3].split()[0] for row in cells(results) if "faster" in row[3]]
    assert re.findall(r"(\S+×) faster than allreduce", " ".join(results.sentences())) == factors
    assert len(factors) == 2


def test_a_varied_run_of_an_earlier_release_gets_the_answer():
    results = gossim.Results.open(unpacked("0.14") / "varied")
    assert headline(results).startswith("With straggler factor 2 and 5, hub is 1.6× and 3.2× as fast as allreduce")


@pytest.mark.draws
def test_the_overview_draws_the_headline_s_pair_at_one_value():
    grid, changes = CASES["workers"]
    titles = [axes.get_title() for axes in varied(grid, **changes | {"repeats": 1}).plot("overview").axes[:2]]
    assert titles == ["adpsgd (workers=6)", "allreduce (workers=6)"]
