"""A first scenario loads with printed defaults, or after the one correction that its error describes."""

import json
import re

import pytest

import gossim
from support.commands import ROOT, gossim_command
from support.files import read_yaml

DRAFTS = read_yaml((ROOT / "tests" / "data" / "first_drafts.yaml").read_text(encoding="utf-8"))
SHORT = {
    "workers": 4,
    "until": {"time_s": 1},
    "problem": {"model": "mlp", "data": "digits"},
    "optimizer": {"learning_rate": 0.1},
    "compute": {"time_s": 0.1},
    "probe": {"every_s": 1},
    "arms": {"a": "allreduce", "alone": {"algorithm": "sgd", "workers": 1}},
}
STATED = {"model": {"name": "mlp", "hidden": [128]}, "data": "digits", "batch_size": 32}
LINE = (
    "defaults for omitted keys: network.latency_s = 0, network.bandwidth_bytes_per_s = null (unlimited), "
    "problem.batch_size = 32, problem.model.hidden = [128]"
)


def problems_of(draft):
    try:
        gossim.load(draft)
    except gossim.ScenarioError as error:
        return error.problems
    return []


def corrected(draft):
    """Return a draft with the examples and the suggested names of its error."""
    problems = problems_of(draft)
    draft = json.loads(json.dumps(draft))
    arms = draft["arms"] if isinstance(draft["arms"], dict) else {name: name for name in draft["arms"]}
    draft["arms"] = {name: {"algorithm": arm} if isinstance(arm, str) else arm for name, arm in arms.items()}

    def section_at(path):
        section = draft
        for part in path:
            section = section.setdefault(part, {})
        return section

    for problem in problems:
        path = re.match(r"[\w.]+", problem)[0].split(".")
        if example := re.search("as in `(.*?)`", problem):
            ((key, value),) = read_yaml(example[1]).items()
            section_at(path[: path.index(key)])[key] = value
        elif suggested := re.search(r"did you mean '(\w+)'", problem):
            section = section_at(path[:-1])
            section[suggested[1]] = section.pop(path[-1])
    return draft


def test_half_of_the_first_drafts_load_and_the_others_need_one_correction():
    rejected = [draft for draft in DRAFTS.values() if problems_of(draft)]
    assert len(DRAFTS) - len(rejected) >= 10
    for draft in rejected:
        assert problems_of(corrected(draft)) == []


def with_own(**sections):
    return {"arms": {"a": "allreduce", "b": {"algorithm": "allreduce", **sections}}}


@pytest.mark.parametrize(
    ("changes", "missing"),
    [
        (with_own(network={"latency_s": 0.1}), "arms.a.network.latency_s"),
        (with_own(network={"bandwidth_bytes_per_s": 1e6, "sharing": "fifo"}), "arms.a.network.sharing"),
        (with_own(network={"places": {"us": 2, "europe": 2}}), "arms.a.network.bandwidth_bytes_per_s"),
        (with_own(problem={"batch_size": 4}), "arms.a.problem.batch_size"),
        (with_own(problem={"model": {"hidden": [4]}}), "arms.a.problem.model.hidden"),
        (with_own(algorithm={"name": "allreduce", "compression": "top_k"}), "network.bandwidth_bytes_per_s"),
        ({"network": {"message_bytes": 1000}}, "network.bandwidth_bytes_per_s"),
        ({"arms": ["choco"]}, "network.bandwidth_bytes_per_s"),
        ({"faults": [{"name": "crash"}], "arms": ["sgd"]}, "faults.0.at_s"),
        ({"problem": "none"}, "network.message_bytes"),
        ({"problem": {"model": "mlp"}, "compute": {"stragglers": [{"workers": [-1]}]}}, "compute.stragglers.0.factor"),
        ({"topology": "small_world", "faults": [{"name": "churn"}], "arms": ["sgd"]}, "faults.0.parameters"),
    ],
)
def test_an_omission_that_could_decide_the_comparison_is_an_error_with_an_example(changes, missing):
    assert missing in [problem.partition(":")[0] for problem in problems_of(SHORT | changes)]
    assert problems_of(corrected(SHORT | changes)) == []


def test_the_defaults_give_the_scenario_that_states_them():
    scenario = gossim.load(SHORT)
    assert scenario.warnings == [LINE]
    stated = gossim.load(SHORT | {"problem": STATED, "network": {"latency_s": 0, "bandwidth_bytes_per_s": None}})
    assert scenario.to_yaml() == stated.to_yaml()
    assert stated.warnings == []
    assert stated.network.sharing is None  # as in stored runs

    limited = scenario.override({"network.bandwidth_bytes_per_s": 1e6, "problem.model": "logistic"})
    assert limited.warnings[0].endswith("network.latency_s = 0, network.sharing = fair, problem.batch_size = 32")
    assert {arm.network.sharing for arm in limited.arms.values()} == {"fair"}


@pytest.mark.system
def test_varied_runs_sweeps_and_controls_print_the_defaults_that_they_use(caplog, short_searches, short_samples):
    latencies = {"network.latency_s": [0.01, 0.02]}
    gossim.run(SHORT, vary=latencies, gradients=False)
    gossim.sweep(gossim.load(SHORT), latencies, jobs=1)
    assert caplog.messages.count(LINE.replace("network.latency_s = 0, ", "")) == 2

    compute = {"time_s": {"per_sample_s": 0.003}, "stragglers": [{"workers": [0], "factor": 3}]}
    results = gossim.run(SHORT | {"compute": compute}, controls=True, gradients=False)
    assert caplog.messages.count(LINE) == 1
    assert len(set(results.scenario.arms["sync_balanced"].batch_sizes)) > 1


def test_own_delays_in_a_scenario_without_a_cluster_get_a_warning():
    bare = {key: value for key, value in SHORT.items() if key != "compute"} | {"problem": STATED}
    assert gossim.load(bare).warnings == []
    assert "compute.time_s = 1.0" in gossim.load(bare | with_own(network={"latency_s": 0.1})).warnings[0]
    assert "gets free links" in gossim.load(bare | with_own(network={"places": {"us": 2, "europe": 2}})).warnings[0]

    limited = bare | with_own(network={"bandwidth_bytes_per_s": 1000})
    assert len(problems_of(limited)) == 2  # the step time, and the other arm's bandwidth
    assert problems_of(corrected(limited)) == []


def test_an_example_keeps_the_value_of_a_misspelt_key():
    assert "{name: adam, learning_rate: 0.003}" in problems_of(SHORT | {"optimizer": {"name": "adam", "lr": 0.003}})[0]


def test_the_list_and_the_reference_know_the_defaults():
    assert "hidden = [128]" in gossim_command("list", "mlp").stdout
    assert "sharing = fair" in gossim_command("list", "network").stdout
    page = (ROOT / "docs" / "reference" / "scenario.md").read_text(encoding="utf-8")
    assert gossim.load(read_yaml(page.split("```yaml")[1].split("```")[0])).warnings == [LINE]


def test_too_many_workers_meet_a_limit_before_their_batches_are_listed(folder):
    scenario = SHORT | {"workers": 10**12, "until": {"epochs": 5}, "probe": {}}
    (folder / "huge.yaml").write_text(json.dumps(scenario))
    done = gossim_command("validate", "huge.yaml", cwd=folder)
    assert "of memory, but this machine has" in done.stderr


def test_completing_the_last_round_of_an_epoch_causes_no_warning():
    results = gossim.run(SHORT | {"workers": 8, "until": {"epochs": 1}, "arms": ["allreduce"]}, quiet=True)
    assert results.summary()["gradient_steps"].item() == 48  # 45 minibatches, in rounds of 8
    assert "more gradients" not in str(results.manifest)


@pytest.mark.parametrize(
    ("key", "own"),
    [
        ("batch_size", {"problem": {"batch_size": 8}}),
        ("batch_size", {"problem": {"model": {"name": "quadratic", "dim": 2}, "data": None}}),
        ("hidden", {"problem": {"model": {"name": "mlp", "hidden": [4]}}}),
        ("hidden", {"problem": {"model": "logistic"}}),
        ("latency_s", {"network": {"latency_s": 0.1}}),
        ("latency_s", {"network": {"places": {"us": 2, "europe": 2}}}),
    ],
)
@pytest.mark.parametrize("names", ["", "a", "b", "ab"])
def test_a_default_is_written_back_only_if_every_arm_uses_it(key, own, names):
    """Otherwise an edit of the scenario would give it to an arm that states the key, or has no use for it."""
    draft = SHORT | {"arms": {name: {"algorithm": "allreduce"} | (own if name in names else {}) for name in "ab"}}
    if problems_of(draft):  # the omission could decide the comparison
        assert len(names) == 1
        return

    written = gossim.load(draft).written()
    assert (key in json.dumps([written["problem"], written.get("network")])) == (not names)
    assert gossim.load(written).arms == gossim.load(draft).arms


@pytest.mark.parametrize(("misspelt", "has_same_unit"), [("att_s", True), ("at_ms", False), ("at_h", False)])
def test_an_example_takes_the_users_number_only_in_the_same_unit(misspelt, has_same_unit):
    problems = " ".join(problems_of(SHORT | {"faults": [{"name": "crash", "workers": [1], misspelt: 250}]}))
    assert misspelt in problems
    assert bool(re.search("at_s: 250[,}]", problems)) == has_same_unit


@pytest.mark.parametrize(
    "problem",
    [
        {"name": "average", "values": [0, 0, 0, 9]},
        {"values": [0, 0, 0, 9]},
        {"name": "quadratic", "dim": 2},
        {"name": "mlp"},
    ],
)
def test_the_example_keeps_a_model_that_is_written_in_place_of_the_problem(problem):
    draft = {"workers": 4, "until": {"steps": 5}, "problem": problem, "arms": ["dpsgd"]}
    assert problem.items() <= corrected(draft)["problem"]["model"].items()
    assert problems_of(corrected(draft)) == []


def test_a_misspelt_average_needs_no_optimizer():
    (problem,) = problems_of({"workers": 4, "until": {"steps": 5}, "problem": {"model": "averag"}, "arms": ["dpsgd"]})
    assert "did you mean 'average'" in problem


@pytest.mark.parametrize(
    ("changes", "kind"),
    [
        ({"compute": {"time_s": 1, "stragglers": [{"workers": [3], "factor": 9, "from_s": 1}]}}, "temporary"),
        ({"faults": [{"workers": [3], "at_s": 1}]}, "crash"),
        ({"topology": {"name": "ring", "edge_probability": 0.5}}, "erdos_renyi"),
        ({"arms": [{"name": "gosgd_push", "pull_probability": 0.1}]}, "gosgd_pull"),
    ],
)
def test_an_error_names_the_kind_that_has_the_given_keys(changes, kind):
    assert f"`name: {kind}` takes" in str(problems_of(SHORT | changes))


def test_the_probability_of_gosgd_has_a_printed_default():
    scenario = gossim.load(SHORT | {"arms": ["gosgd_push", "gosgd_pull"]})
    assert scenario.warnings == [f"{LINE}, algorithm.push_probability = 0.5, algorithm.pull_probability = 0.5"]

    stated = scenario.override({f"arms.gosgd_{way}.algorithm.{way}_probability": 0.5 for way in ("push", "pull")})
    assert stated.warnings == [LINE]
    assert stated.to_yaml() == scenario.to_yaml()
    assert not problems_of(SHORT | {"arms": {"a": "gosgd_push", "b": {"name": "gosgd_push", "push_probability": 1}}})


def test_the_first_error_has_the_missing_timeout_and_the_problems_without_training():
    draft = {"workers": 4, "faults": [{"name": "crash", "workers": [1]}], "arms": ["dpsgd", "gosgd_push"]}
    problems = problems_of(draft)
    assert "`problem: none`" in str(problems)
    assert [line.split()[0] for line in problems if "must have a timeout_s" in line] == ["arms.dpsgd.algorithm"]
    assert "timeout_s" not in str(problems_of(draft | {"heartbeat_timeout_s": 1}))


@pytest.mark.parametrize(
    "topology", [{"name": "edge_list", "edges": [[0, 1], [2, 3]]}, {"name": "k_regular", "degree": 1}]
)
def test_a_disconnected_graph_gets_an_example_of_a_network_partition(topology):
    draft = SHORT | {"arms": ["gosgd_push"]}
    (problem,) = problems_of(draft | {"topology": topology})
    example = re.search("network.partitions, such as `(.*)`", problem)[1]
    assert problems_of(draft | {"network": {"partitions": read_yaml(example)}}) == []
