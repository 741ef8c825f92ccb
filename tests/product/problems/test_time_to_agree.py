"""Plain averaging has targets, summaries and tuning, by the error against the true mean."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossim
from support.averaging import IN_STEP, averaging, ring
from support.commands import gossim_command

VALUES = [0.0, 0.0, 0.0, 60.0, 200.0, 200.0]


def scenario(**sections: Any) -> gossim.Scenario:
    arms = {"rounds": {"algorithm": {"name": "dpsgd"}}}
    shared = {**IN_STEP, **averaging(VALUES), "until": {"time_s": 20}, "topology": {"name": "ring"}, "arms": arms}
    return gossim.Scenario.parse({**shared, "dtype": "float64", **sections})


@pytest.mark.parametrize("measure", ["mean_error", "consensus_variance"])
def test_the_time_to_a_target_is_the_first_round_in_which_numpy_meets_it(measure: str) -> None:
    errors = [np.var(np.linalg.matrix_power(ring(6), rounds) @ VALUES) for rounds in range(21)]
    network = {"latency_s": 0.0, "bandwidth_bytes_per_s": 1e12, "sharing": "none"}
    summary = gossim.run(scenario(target={measure: 0.5}, network=network, probe={"every_s": 1.001})).summary()
    assert summary["time_to_target_s"]["rounds"] == pytest.approx(1.001 * np.argmax(np.array(errors) <= 0.5))
    assert summary["time_to_model_s"]["rounds"] == summary["time_to_target_s"]["rounds"]  # no average is needed


def test_the_printed_table_shows_that_workers_agree_on_a_wrong_value(tmp_path: Path) -> None:
    (tmp_path / "stuck.yaml").write_text(scenario(byzantine={"name": "stuck", "workers": [0]}).to_yaml(), "utf-8")
    done = gossim_command("run", "stuck.yaml", "--out", "run", cwd=tmp_path)
    last = gossim.Results.open(tmp_path / "run").probes.iloc[-1]
    assert last["mean_error"] > 100 * last["consensus_variance"]
    rounded = float(f"{last['mean_error']:.3g}")
    assert done.stdout.count(f" {rounded:,.0f}") == 1
    assert "agrees on 12.8, not 92." in done.stdout


def test_a_learning_problem_has_no_such_target() -> None:
    learning = {"problem": {"model": {"name": "quadratic"}}, "optimizer": {"learning_rate": 0.1}}
    with pytest.raises(gossim.ScenarioError, match="the model 'quadratic' has no such measure"):
        scenario(**learning, target={"mean_error": 1})


@pytest.mark.slow
@pytest.mark.parametrize("target", [None, {"mean_error": 0.5}])
def test_tuning_finds_the_best_constant_weight(target: Any) -> None:
    """The Laplacian of a ring of six has λ₂ = 1 and λ_M = 4, so the best weight is 2/5."""
    over = {"topology.mixing": [0.1, 0.25, 0.4, 0.49]}
    tuned = gossim.tune(scenario(target=target), over, seeds=1, prune=bool(target))
    assert tuned.results.scenario.arms["rounds"].topology.model_dump()["mixing"] == 0.4


@pytest.mark.parametrize(
    ("algorithm", "mixing", "is_ignored"),
    [("adpsgd", "lazy", True), ("sgp", "lazy", True), ("sgp", "push_sum", False), ("dpsgd", "lazy", False)],
)
def test_a_rule_that_an_algorithm_ignores_gets_a_warning(algorithm: str, mixing: str, is_ignored: bool) -> None:
    described = scenario(topology={"name": "ring", "mixing": mixing}, arms={"a": {"algorithm": {"name": algorithm}}})
    assert any(f"topology.mixing = {mixing}: has no effect" in str(text) for text in described.warnings) == is_ignored
