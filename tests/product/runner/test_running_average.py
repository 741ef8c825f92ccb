"""The running average follows its definition, is a target, and survives an interruption."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch

import gossim
from gossim import Scenario, ScenarioError
from gossim.testing import trajectory
from support.algorithms import ALGORITHMS
from support.engine import gradients_of
from support.interrupted import NEVER, Stopped, table_bytes
from support.runs import tune
from support.scenarios import scenario

pytestmark = pytest.mark.system


def averaged(setting: Any, **sections: Any) -> Scenario:
    return scenario(probe={"every_s": 0.1, "running_average": setting}, **sections)


@pytest.mark.parametrize(("name", "half_life_s"), [("gosgd_push", 0.3), ("downpour", None)])
def test_the_average_is_the_weighted_mean_of_the_scored_models(name: str, half_life_s: float | None) -> None:
    described = averaged({"half_life_s": half_life_s} if half_life_s else True, algorithm=ALGORITHMS[name])
    arm, probes = described.arms["arm"], gossim.run(described).probes
    _, stats, probed = trajectory(arm)
    models = np.array([(rows[-1] if stats[0].served else rows.mean(dim=0)).numpy() for rows in probed])
    times, problem = probes.time_s.to_numpy(), gradients_of(arm)
    assert probes.averaged_train_loss[0] == probes.train_loss[0]
    for k in range(1, len(times)):
        weights = np.diff(times[: k + 1]) * 2 ** ((times[1 : k + 1] - times[k]) / (half_life_s or np.inf))
        x = torch.from_numpy(np.average(models[1 : k + 1], axis=0, weights=weights))
        assert probes.averaged_train_loss[k] == pytest.approx(problem.losses(x).train_loss, rel=1e-12)


def test_the_average_can_be_the_target() -> None:
    probes = gossim.run(averaged(True)).probes
    goal = float(probes.averaged_train_loss[6])
    summary = gossim.run(averaged(True, target={"averaged_train_loss": goal})).summary()
    assert summary.time_to_target_s.item() == probes.time_s[probes.averaged_train_loss <= goal].min()
    with pytest.raises(ScenarioError, match=r"needs probe\.running_average: true"):
        averaged(False, target={"averaged_train_loss": goal})


@pytest.mark.parametrize("executor", ["batched", pytest.param("reference", marks=pytest.mark.slow)])
def test_an_interrupted_run_continues_its_average(tmp_path: Path, pretend: Any, executor: str) -> None:
    pretend.limits(steps_to_share=NEVER)
    pretend.checkpoints_after(gradients=20)
    probe = {"every_s": 0.1, "running_average": {"half_life_s": 1}, "pairwise": True, "modes": True}
    described = scenario(probe=probe, until={"gradient_steps": 100})
    end_s = gossim.run(described, out=tmp_path / "whole", executor=executor).probes.time_s.max()
    with pytest.raises(KeyboardInterrupt):
        gossim.run(
            described, out=tmp_path / "cut", progress=Stopped(0, end_s / 2), checkpoint_every_s=0.0, executor=executor
        )
    assert list((tmp_path / "cut" / "unfinished").glob("*under-way*"))
    gossim.run(described, out=tmp_path / "cut", executor=executor)
    assert table_bytes(tmp_path / "cut") == table_bytes(tmp_path / "whole")


@pytest.mark.slow
def test_pruned_tuning_selects_the_same_rate_for_an_averaged_target() -> None:
    described = averaged({"half_life_s": 0.2}, target={"averaged_train_loss": 1.4})
    grid = {"optimizer.learning_rate": [0.01, 0.05, 0.15, 0.4]}
    whole, pruned = (tune(described, grid, prune=prune) for prune in (False, True))
    assert pruned.chosen == whole.chosen
    assert pruned.results.summary().time_to_target_s.notna().all()
