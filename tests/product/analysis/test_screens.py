"""The wording of whole screens. `pytest --snapshot-update` stores it, and `recomputed/` checks the numbers."""

import pytest
from syrupy.extensions.single_file import SingleFileSnapshotExtension, WriteMode

import gossim

FACTOR = "compute.stragglers.0.factor"
RATE = "optimizer.learning_rate"
PULL = {"algorithm": {"name": "gosgd_pull", "pull_probability": 0.5}}
PUSH = {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}
ARMS = {"pull": PULL, "allreduce": {"algorithm": "allreduce"}}
SCENARIO = {
    "workers": 4,
    "repeats": 3,
    "until": {"time_s": 5},
    "target": {"train_loss": 0.3},
    "problem": {"model": {"name": "quadratic", "dim": 4, "condition_number": 4, "gradient_noise": 0.1}},
    "optimizer": {"learning_rate": 0.1},
    "compute": {"time_s": 0.1, "stragglers": [{"workers": [0], "factor": 5}]},
    "network": {"latency_s": 0.001, "bandwidth_bytes_per_s": None},
    "probe": {"every_s": 0.1},
    "dtype": "float64",
    "arms": ARMS,
}
EQUAL_WORK = {"target": None, "until": {"steps": 12}}
ONE_SEED = {"repeats": 1}
CRASH = {"name": "crash", "workers": [1], "at_s": 1, "back_after_s": 2, "parameters": "kept"}
RARE = {"algorithm": {"name": "gosgd_pull", "pull_probability": 0.1}, "optimizer": {"learning_rate": 0.05}}
EASY = {f"{name}_easy": arm | {"compute": {"stragglers": []}} for name, arm in ARMS.items()}
LOCAL = {"local": {"algorithm": {"name": "local_sgd", "period": 2}}}

SCREENS = {
    "straggler": ({}, None),
    "missed_target": ({"target": {"train_loss": 1e-9}}, None),
    "ended_too_early": ({"arms": ARMS | {"pull": PULL | {"until": {"time_s": 0.3}}}}, None),
    "equal_work": (EQUAL_WORK, None),
    "slow_single_worker": (EQUAL_WORK | {"arms": ARMS | {"alone": {"algorithm": "sgd", "workers": 1}}}, None),
    "two_settings_differ": (ONE_SEED | {"arms": {"pull": PULL, "rare": RARE}}, None),
    "two_clusters": ({"arms": EASY | ARMS, "repeats": 4}, None),
    "crash": ({"faults": [CRASH], "heartbeat_timeout_s": 0.3, "arms": {"push": PUSH, "allreduce": "allreduce"}}, None),
    "varied_straggler": ({}, {FACTOR: [1, 3, 40]}),
    "varied_rate": (ONE_SEED | {"compute": {"time_s": 0.1}, "target": None}, {RATE: [0.02, 0.1]}),
    "varied_period": (
        ONE_SEED | {"arms": LOCAL, "network": SCENARIO["network"] | {"latency_s": 0.02}},
        {"arms.local.algorithm.period": [3, 20, 1]},
    ),
    "remark_at_one_value": (ONE_SEED | {"target": None}, {"until.time_s": [5, 0.3]}),
    "row_per_point": (ONE_SEED | EQUAL_WORK, {RATE: [0.01, 0.03, 0.1, 0.2, 0.4], FACTOR: [1, 4, 10]}),
}
"""The changed sections and the varied values of each screen."""


class TextFile(SingleFileSnapshotExtension):
    _write_mode = WriteMode.TEXT
    file_extension = "txt"


@pytest.mark.parametrize("name", SCREENS)
def test_screen(name, snapshot):
    changes, grid = SCREENS[name]
    results = gossim.run(SCENARIO | changes, vary=grid, quiet=True, jobs=1)
    assert f"{results}\n" == snapshot(extension_class=TextFile)
