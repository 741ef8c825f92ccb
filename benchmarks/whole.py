"""The whole simulator, except that it writes no files."""

from __future__ import annotations

from typing import Any

import torch

from gossim.numeric.batched import Batched
from gossim.numeric.planes import TrainingPlane
from gossim.numeric.recorder import Recorder
from gossim.problems.build import build
from gossim.problems.problem import Problem
from gossim.scenario.arm import Arm
from gossim.scenario.derived import window_size
from gossim.tables.probe_rows import Observations
from gossim.timing.world import World

DIGITS = {"data": {"name": "digits"}, "batch_size": 20}
CNN = {"model": {"name": "gosgd_cnn"}, "data": {"name": "mnist5k"}, "batch_size": 20}


def prepared(arm: Arm) -> Any:
    """Build the problem of `arm` on the CPU."""
    assert arm.problem
    return build(arm.problem, arm.workers, 0, "float32", torch.device("cpu"))


def simulate(problem: Problem, arm: Arm) -> int:
    """Run the simulator without writing files, and return the number of gradient steps."""
    plane = TrainingPlane(
        problem, Batched(problem, Recorder(problem, Observations("gossip", 0), arm.probe).measure), arm.precision
    )
    with plane.run_context():
        world = World(arm, arm.algorithm, 0, problem.dim * 4, arm.until.gradient_steps)
        for window in world.event_loop(*window_size(arm.workers, world.context.message_bytes)):
            plane.run(window)
    return world.gradient_steps
