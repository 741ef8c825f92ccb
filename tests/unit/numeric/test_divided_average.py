"""Processes that take turns at the probes record the same running average and optional tables as one process."""

from __future__ import annotations

from typing import Any

from gossim.numeric.batched import Batched
from gossim.numeric.distributed import Divided
from gossim.numeric.recorder import Recorder
from gossim.tables.recording import Recording
from support.divided import together
from support.engine import gradients_of
from support.scenarios import only_arm, world_of


def test_a_divided_run_records_the_same_tables() -> None:
    probe = {"every_s": 0.1, "running_average": {"half_life_s": 0.3}, "pairwise": True, "modes": True}
    arm = only_arm(probe=probe | {"measures": ["support.measures:noisy"]})

    def tables(exchange: Any = None) -> dict[str, Any]:
        record, problem = Recording("arm", 0, with_values=True), gradients_of(arm)
        recorder = Recorder.from_arm(problem, record.observed, arm, 0)
        executor = Divided(Batched, recorder, arm.workers, exchange) if exchange else Batched(problem, recorder.measure)
        for ops in world_of(arm).event_loop(20, 10**9):
            executor.run(ops)
        return record.probed().frames

    whole, divided = tables(), together(3, tables)[0]
    assert whole["probes"]["averaged_train_loss"].nunique() > 5
    for name in ("probes", "pairwise", "modes", "parameters"):
        assert len(whole[name])
        assert divided[name].equals(whole[name])
