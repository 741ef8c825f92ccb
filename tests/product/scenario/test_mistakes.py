"""A beginner's mistakes get a hint, and following the hint corrects them."""

from __future__ import annotations

import re
import shlex
from functools import cache

import pytest
import yaml
from pydantic import ValidationError

import gossim
from gossim import InputError, ScenarioError, analysis, plots, report, testing
from gossim.algorithms import ALGORITHMS
from support.commands import ROOT, gossim_command

PUSH = "arms.gosgd_push"


@cache
def straggler():
    return gossim.load("straggler")


def problems(changes):
    with pytest.raises(ScenarioError) as raised:
        straggler().override(changes)
    return "\n".join(raised.value.problems)


@pytest.mark.parametrize(
    ("key", "value", "meant"),
    [
        ("push_probability", 0.5, f"{PUSH}.algorithm.push_probability"),
        (f"{PUSH}.push_probability", 0.5, f"{PUSH}.algorithm.push_probability"),
        (f"{PUSH}.algorithm.learning_rate", 0.5, f"{PUSH}.optimizer.learning_rate"),
        (f"{PUSH}.algorithm.topology", "ring", f"{PUSH}.topology"),
        (f"{PUSH}.repeats", 2, "repeats"),
        ("lr", 0.5, "optimizer.learning_rate"),
        ("latency", "2ms", "network.latency_s"),
        ("time_s", 5, "until.time_s"),
        ("factor", 2, "compute.stragglers.0.factor"),
        ("dataset", "digits", "problem.data"),
        ("hidden", [4], "problem.model.hidden"),
        ("problem.partition", "disjoint", "problem.data.partition"),
        ("optimizer.batch_size", 4, "problem.batch_size"),
        ("network.topology", "ring", "topology"),
    ],
)
def test_a_key_at_the_wrong_depth_gets_its_full_path(key, value, meant):
    assert f"did you mean '{meant}'" in problems({key: value})
    straggler().override({meant: value})


def test_a_key_of_an_alternative_that_is_not_selected_is_not_suggested():
    assert "did you mean" not in problems({"period": 5})
    assert "trace" not in problems({"problem.data.file": "mine.csv"})
    assert "unknown key; did you mean 'workers'? Valid here: " in problems({"compute.stragglers.0.worker": 1})


@pytest.mark.parametrize(
    ("name", "meant"),
    [
        ("gossip", "gosgd_push"),
        ("push_sum", "sgp"),
        ("Push-Sum", "sgp"),
        ("FedAvg", "local_sgd"),
        ("DDP", "allreduce"),
        ("sync", "allreduce"),
        ("all_reduce", "allreduce"),
        ("Hogwild!", "downpour"),
        ("AD-PSGD", "adpsgd"),
    ],
)
def test_a_common_name_gets_its_algorithm(name, meant):
    assert meant in ALGORITHMS
    assert problems({f"{PUSH}.algorithm": name}).endswith(f"did you mean '{meant}'?")


@pytest.mark.parametrize(
    ("name", "key"), [("fedadam", "adam"), ("FedAvgM", "momentum"), ("FedOpt", "outer"), ("Power-SGD", "low_rank")]
)
def test_the_name_of_a_variant_gets_a_valid_section(name, key, tmp_path):
    hint = re.search("`(algorithm: .*)`", problems({f"{PUSH}.algorithm": name}))[1]
    assert key in hint
    assert hint in problems({f"{PUSH}.algorithm.name": name})
    assert hint in gossim_command("list", name, cwd=tmp_path).stderr
    assert straggler().override({"arms": {"a": yaml.safe_load(hint)}}).warnings == []


def test_a_bare_name_is_the_mapping_with_that_name():
    def described(form):
        problem = {"model": form("logistic"), "data": form("digits"), "batch_size": 2}
        arms = {"a": {"algorithm": form("dpsgd"), "optimizer": form("sgd")}}
        changes = {"problem": problem, "optimizer.schedule": form("constant"), "arms": arms}
        return gossim.load(straggler().override(changes).written())

    bare = described(str)
    assert bare == described(lambda name: {"name": name})
    assert bare.arms["a"].optimizer.learning_rate == straggler().optimizer.learning_rate
    assert bare.override({"arms.a.algorithm.local_steps": 3}).arms["a"].algorithm.local_steps == 3


def test_a_sweep_changes_a_key_of_a_section_that_is_a_bare_name():
    data = straggler().written() | {"repeats": 1, "until": {"time_s": 0.2}, "arms": {"a": {"algorithm": "dpsgd"}}}
    data |= {"problem": "none", "target": None, "optimizer": None, "sweep": {"arms.a.algorithm.local_steps": [1, 2]}}
    data["network"]["message_bytes"] = 100
    table = gossim.sweep(data, jobs=1).table
    assert table["arms.a.algorithm.local_steps"].tolist() == [1, 2]


def test_all_missing_sections_are_named_at_once_with_examples_that_complete_the_scenario():
    data = {"arms": {"a": {"algorithm": "dpsgd"}}}
    with pytest.raises(ScenarioError) as raised:
        gossim.load(data)
    for problem in raised.value.problems:
        data |= yaml.safe_load(re.match(r"\w+: is required.*, as in `(.*?)`", problem)[1])
    assert gossim.load(data).warnings == []


@pytest.mark.parametrize("problem", ["none", {"model": {"name": "average", "values": [1.0]}}])
def test_sections_that_are_not_needed_are_not_named(problem):
    with pytest.raises(ScenarioError) as raised:
        gossim.load({"workers": 1, "problem": problem, "compute": {"time_s": 1}, "arms": {"a": {"algorithm": "sgd"}}})
    assert [text.partition(":")[0] for text in raised.value.problems] == ["until"]


@pytest.mark.parametrize(
    ("key", "value", "hint"),
    [
        ("algorithm", "dpsgd", "belongs to an arm"),
        ("gosgd_push.algorithm.push_probability", 0.1, "did you mean 'arms.gosgd_push'?"),
        ("arms.new", 5, "as in `{algorithm: dpsgd}`"),
        ("arms.new", {"name": "mine", "algorithm": "dpsgd"}, "the name of an arm is its key in `arms`"),
        ("until", 100, "as in `until: {time_s: 60}`"),
        ("compute.stragglers", [7], "as in `stragglers: [{workers: [0], factor: 5}]`"),
        ("problem.model.hidden", 64, "must be a list, as in [64]"),
        ("problem.data", "mine.csv", "write `data: {name: csv, file: mine.csv}`"),
        ("problem.data.partition", "non_iid", "did you mean 'dirichlet'?"),
        ("workers", [4, 8], "use --vary or `sweep`"),
        ("seed", [1, 2], "set `repeats`"),
        (f"{PUSH}.algorithm.push_probability", "5%", "write 0.05 for 5%"),
        ("optimizer.nesterov", "yes", "must be true or false"),
    ],
)
def test_a_value_of_the_wrong_form_gets_the_right_one(key, value, hint):
    (problem,) = problems({key: value}).splitlines()
    assert hint in problem


@pytest.mark.parametrize(
    ("right", "wrong", "hint"),
    [
        ("  batch_size", "\tbatch_size", "indent with spaces"),
        ("  batch_size", "    batch_size", "check the indentation"),
        ("workers: 8", "workers:8", "write `workers: VALUE`"),
        ("workers: 8", "workers = 8", "write `workers: VALUE`"),
        ("learning_rate: 0.2", "learning_rate:0.2", "a space after the colon"),
        ("workers: 8", "workers: 8\noptimizer.momentum: 0.9", "write 'momentum' inside 'optimizer'"),
        ("  sgd: {", "sgd: {", "did you mean 'arms.sgd'?"),
    ],
)
def test_a_slip_in_a_file_gets_its_cause(right, wrong, hint, tmp_path):
    text = (ROOT / "scenarios" / "straggler.yaml").read_text(encoding="utf-8")
    (tmp_path / "mine.yaml").write_text(text.replace(right, wrong), encoding="utf-8")
    with pytest.raises(ScenarioError, match=re.escape(hint)):
        gossim.load(tmp_path / "mine.yaml")


@pytest.mark.parametrize("key", ["problem.data", f"{PUSH}.problem.data"])
def test_the_bare_name_of_a_data_set_does_not_discard_a_partition(key):
    shards = {"name": "shards", "per_worker": 2}
    unlike = straggler().override({"problem.data.partition": shards, "target": None})
    with pytest.raises(ScenarioError, match=r"data = mnist5k: would discard the `partition`"):
        unlike.override({key: "mnist5k"})
    for data, partition in (({"name": "mnist5k", "partition": shards}, "shards"), ({"name": "mnist5k"}, "iid")):
        assert unlike.override({key: data}).arms["gosgd_push"].problem.data.partition.name == partition


def test_an_assignment_to_any_settings_names_override():
    arm = straggler().arms["gosgd_push"]
    for settings in (straggler(), arm, arm.algorithm, arm.optimizer, arm.problem.model, arm.compute.stragglers[0]):
        key = next(iter(type(settings).model_fields))
        with pytest.raises(ValidationError, match=r"is frozen; .*scenario\.override\(") as raised:
            setattr(settings, key, 4)
        assert [(error["type"], error["loc"]) for error in raised.value.errors()] == [("frozen_instance", (key,))]
    with pytest.raises(InputError, match="must be a dictionary"):
        straggler().override("workers", 4)


@pytest.mark.parametrize(
    ("function", "hint"),
    [
        (testing.trajectory, "scenario.arms["),
        (lambda scenario: next(testing.events(scenario)), "scenario.arms["),
        (testing.check_algorithm, "scenario.arms["),
        (analysis.load_dataset, "scenario.arms["),
        (analysis.per_seed, "gossim.run(scenario)"),
        (plots.arm_colours, "gossim.run(scenario)"),
        (report.animation_page, "gossim.run(scenario)"),
        (analysis.staleness, "results.exchanges"),
    ],
)
def test_a_scenario_in_place_of_an_arm_or_of_results(function, hint):
    with pytest.raises(InputError, match=re.escape(hint)):
        function(straggler())


@pytest.mark.parametrize(
    ("line", "hint"),
    [
        ("straggler", "did you mean `gossim run straggler`?"),
        ("help", "did you mean `gossim --help`?"),
        ("run straggler workers=4", "did you mean `--set workers=4`?"),
        ("run straggler --workers 4", "--set changes a key"),
        ("run straggler --control", "--controls"),
        ("run straggler slow_link", "unexpected extra arguments (slow_link)"),
        ("report straggler", "did you mean runs/straggler?"),
        ("new --out mine.yaml", "needs the name of a scenario"),
    ],
)
def test_a_wrong_command_line_gets_the_right_one(line, hint, tmp_path):
    (tmp_path / "runs" / "straggler").mkdir(parents=True)
    (tmp_path / "runs" / "straggler" / "manifest.json").touch()
    done = gossim_command(*shlex.split(line), cwd=tmp_path)
    assert done.returncode == 2
    assert hint in done.stderr
