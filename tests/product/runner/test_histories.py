"""Whatever a directory has held, a command gives the tables of an empty one. Stored work only saves time.

Applying an edit again undoes it. A target and a faster arm change the default probes.
"""

import re
import shutil
from contextlib import suppress
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

import pandas as pd
import pytest
import yaml
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

import gossim
from support.work import Work

pytestmark = pytest.mark.usefixtures("short_searches", "sparse_distances")

PLAIN = {
    "workers": 2,
    "until": {"time_s": 12},
    "problem": {"model": {"name": "quadratic", "spectrum": [1, 2], "start": [5, 5], "gradient_noise": 0.1}},
    "optimizer": {"learning_rate": 0.2},
    "compute": {"time_s": 0.1},
    "arms": {"allreduce": {"algorithm": "allreduce"}},
}
EDITS = {
    "target": {"target": {"train_loss": 1}},
    "rate": {"optimizer": {"learning_rate": 0.3}},
    "arm": {"arms": PLAIN["arms"] | {"fast": {"algorithm": "adpsgd", "compute": {"time_s": 0.05}}}},
    "seeds": {"repeats": 2},
    "title": {"title": "Another title"},
    "question": {"metric": "train_loss", "baseline": "allreduce"},
    "option": {},
}
HARMLESS = {"title", "question"}
COMMANDS = ["run", "vary", "sweep", "tune", "tuned_sweep"]


def scenario_of(edits):
    scenario = dict(PLAIN)
    for edit in edits:
        scenario |= EDITS[edit]
    return scenario


def execute(command, scenario, has_option, out):
    """Run a command. The option adds the controls, a value of the grid, or pruning."""
    options = {"jobs": 1, "quiet": True, "figures": False}
    grid = {"compute.time_s": [0.1, 0.04] if has_option else [0.1]}
    rates = {"optimizer.momentum": [0.0, 0.5]}
    if command == "run":
        gossim.run(scenario, out, controls=has_option, **options)
    elif command == "vary":
        gossim.run(scenario, out, vary=grid, **options)
    elif command == "sweep":
        gossim.sweep(scenario, grid, out, **options)
    elif command == "tune":
        gossim.tune(scenario, rates, out, seeds=1, prune=has_option, **options)
    else:
        gossim.tune(scenario | {"sweep": grid}, rates, out, seeds=1, **options)


def tables_in(out):
    """Return the bytes of the tables that a directory presents as its results."""
    patterns = ["*.parquet", "points/*/*.parquet"]
    if Path(out, "tuned_sweep.yaml").exists():  # its `points/` keeps the searches of removed values
        values = pd.read_parquet(Path(out, "sweep.parquet"))["compute.time_s"].unique()
        patterns = ["*.parquet", *(f"points/time_s={value}-*/run/*.parquet" for value in values)]
    return {file.relative_to(out): file.read_bytes() for pattern in patterns for file in Path(out).glob(pattern)}


@cache
def fresh_tables(command, edits):
    with TemporaryDirectory() as out:
        execute(command, scenario_of(edits), "option" in edits, out)
        return tables_in(out)


@pytest.fixture
def work(folder, monkeypatch, pretend):
    pretend.limits(steps_to_choose_controls=8)
    assert gossim.load(PLAIN).probe != gossim.load(PLAIN | EDITS["target"]).probe
    return Work(monkeypatch)


def check_history(work, command, history):
    shutil.rmtree("out", ignore_errors=True)
    states = [frozenset()]
    work.of(execute, command, PLAIN, False, "out")

    for edit, is_interrupted in history:
        state = states[-1] ^ {edit}
        request = (execute, command, scenario_of(state), "option" in state, "out")
        with suppress(KeyboardInterrupt):
            work.of(*request, stops=is_interrupted)
        if state - HARMLESS in [earlier - HARMLESS for earlier in states]:
            assert work.count == 0, "a request with the same tasks is computed again"
        if is_interrupted:
            work.of(*request)

        assert tables_in("out") == fresh_tables(command, state)
        assert work.of(*request)[0] == 0
        states.append(state)


HISTORIES = st.lists(st.tuples(st.sampled_from(sorted(EDITS)), st.booleans()), min_size=2, max_size=5)
WITH_FIXTURES = [HealthCheck.function_scoped_fixture, HealthCheck.too_slow]


@pytest.mark.system
@pytest.mark.parametrize("command", COMMANDS)
@settings(max_examples=4, suppress_health_check=WITH_FIXTURES)
@given(history=HISTORIES)
@example(history=[("target", False), ("option", True), ("title", False), ("option", False)])
def test_a_history_ends_in_the_tables_of_an_empty_directory(work, command, history):
    check_history(work, command, history)


@pytest.mark.slow
@pytest.mark.release
@pytest.mark.parametrize("command", COMMANDS)
@settings(max_examples=30, suppress_health_check=WITH_FIXTURES)
@given(history=HISTORIES)
def test_many_histories(work, command, history):
    check_history(work, command, history)


@pytest.mark.parametrize("command", ["run", "sweep"])
def test_a_later_target_gets_its_own_probes(work, command):
    check_history(work, command, [("target", False), ("question", False), ("target", False)])


@pytest.mark.parametrize("command", ["run", "vary", "sweep"])
def test_another_value_of_the_target_computes_nothing(work, command):
    assert work.of(execute, command, scenario_of(["target"]), False, "out")[0]
    assert work.of(execute, command, PLAIN | {"target": {"train_loss": 2}}, False, "out")[0] == 0


@pytest.mark.parametrize("command", COMMANDS)
def test_the_printed_probes_keep_the_stored_work(work, command, caplog):
    scenario = PLAIN | {"probe": {"values": False}}
    execute(command, scenario, False, "out")
    with suppress(KeyboardInterrupt):
        work.of(execute, command, scenario | EDITS["target"], False, "out", stops=True)
    assert work.count == 1

    (line,) = re.findall(r"^  (probe: .*)$", caplog.text, re.MULTILINE)
    assert work.of(execute, command, scenario | EDITS["target"] | yaml.safe_load(line), False, "out")[0] == 0


def test_an_edit_that_changes_every_task_suggests_no_probes(work, caplog):
    execute("run", PLAIN, False, "out")
    execute("run", PLAIN | {"until": {"time_s": 120}}, False, "out")
    assert "earlier/1" in caplog.text
    assert "probe:" not in caplog.text


@pytest.mark.parametrize(
    "rewrite",
    [lambda text: text.replace("\n", "\r\n"), lambda text: text.replace("baseline:", "baseline :") + "# mine\n"],
)
def test_a_stored_scenario_is_compared_by_its_content(work, rewrite, caplog):
    scenario = scenario_of(["question"])
    execute("run", scenario, False, "out")
    file = Path("out/scenario.yaml")
    file.write_bytes(rewrite(file.read_text()).encode())

    assert work.of(execute, "run", scenario, False, "out")[0] == 0
    assert not Path("out/earlier").exists()
    assert "changed" not in caplog.text
