"""Every command rejects work beyond the limits before it starts, and writes nothing."""

from __future__ import annotations

import json

import pytest

from support.commands import gossim_command
from support.scenarios import BASE

pytestmark = pytest.mark.system

CLUSTER = {key: value for key, value in BASE.items() if key != "arms"} | {"target": {"train_loss": 1}}
ARMS = {"arms": {"arm": {"algorithm": {"name": "allreduce"}}}}
HUGE = {
    "workers": {"workers": 10**9},
    "time": {"until": {"time_s": 1e15}},
    "model": {"problem": {"model": {"name": "quadratic", "dim": 10**11}}},
}
COMMANDS = [
    "run huge.yaml --controls",
    "tune huge.yaml --controls",
    "tune huge.yaml --over optimizer.learning_rate=0.1,0.2",
    "map huge.yaml",
    "advise huge.yaml",
]
ADVISE = "advise --step-time 1s --latency 1ms --bandwidth 1GB/s --model-size 1MB --workers 4"


def assert_rejected(command, folder):
    done = gossim_command(*command.split(), "--out", "out", cwd=folder)
    assert done.returncode == 2, done.stderr
    assert "would take about" in done.stderr
    assert ("--no-limits" in done.stderr) == (command.split()[0] not in ("advise", "rank"))
    assert not (folder / "out").exists()


@pytest.mark.parametrize(
    ("command", "kind"),
    # The advice does not train a model that is too large, and times the steps instead.
    [(command, kind) for command in COMMANDS for kind in HUGE if (command, kind) != ("advise huge.yaml", "model")],
)
def test_a_huge_scenario_is_rejected(command, kind, folder):
    (folder / "huge.yaml").write_text(json.dumps(CLUSTER | ARMS | HUGE[kind]))
    assert_rejected(command, folder)


@pytest.mark.parametrize(
    "command",
    [
        "run shared.yaml --controls",
        "tune small.yaml --over optimizer.learning_rate=0.1,0.2 --set repeats=1e12",
        "map small.yaml --seeds 1000000000000",
        "map small.yaml --vary workers=4,1000000000 --vary slowdown=5",
        f"{ADVISE} --seeds 1000000000000",
        f"{ADVISE} --what-if workers=1e9",
        "rank --small --set repeats=1e12",
        "rank --small --set until.gradient_steps=1e15",
    ],
)
def test_work_that_a_command_adds_counts_against_the_limits(command, folder):
    (folder / "small.yaml").write_text(json.dumps(CLUSTER | ARMS))
    few = {"arms": {"arm": ARMS["arms"]["arm"] | {"workers": 4}}}
    (folder / "shared.yaml").write_text(json.dumps(CLUSTER | HUGE["workers"] | few))
    assert_rejected(command, folder)


def test_a_large_inline_matrix_is_valid_yaml_that_belongs_in_a_file(folder):
    topology = {"name": "mixing_matrix", "matrix": [[0.004] * 250] * 250}
    (folder / "inline.yaml").write_text(json.dumps(CLUSTER | ARMS | {"workers": 250, "topology": topology}))
    done = gossim_command("validate", "inline.yaml", cwd=folder)
    assert done.returncode == 2
    assert "50,000 values" in done.stderr
    assert "{file: " in done.stderr
    assert "not valid YAML" not in done.stderr
