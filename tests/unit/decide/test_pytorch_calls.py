"""The PyTorch calls of the advice do what was simulated."""

import sys
from contextlib import ExitStack
from types import SimpleNamespace

import pytest
import torch

from gossim.decide.advice.pytorch import pytorch_calls
from support.commands import ROOT
from support.processes import started
from support.speed import LONGEST_S

ALGORITHMS = {
    "ddp": {"name": "allreduce"},
    "alone": {"name": "sgd"},
    "powersgd": {"name": "allreduce", "compression": {"name": "low_rank", "rank": 2}},
    "backup": {"name": "allreduce", "backup": 1},
    "local": {"name": "local_sgd", "period": 3},
    "diloco": {"name": "diloco"},
    "gossip": {"name": "gosgd_push"},
}


def advice_for(*arms, has_16_bits=False):
    candidates = {arm: SimpleNamespace(arm={"algorithm": algorithm}) for arm, algorithm in ALGORITHMS.items()}
    return pytorch_calls(SimpleNamespace(baseline="ddp", candidates=candidates, named=arms, label=str), has_16_bits)


def test_the_broadcast_is_named_wherever_workers_communicate_without_ddp():
    named = [arm for arm in ALGORITHMS if "broadcast" in "".join(advice_for(arm))]
    assert named == ["backup", "local", "diloco", "gossip"]


@pytest.mark.system
def test_two_ranks_start_together_and_send_what_was_simulated(tmp_path):
    *lines, _ = advice_for("local", "powersgd", has_16_bits=True)  # the last line names the modules
    (tmp_path / "advice.txt").write_text("\n".join(lines), encoding="utf-8")
    command = [sys.executable, "-P", ROOT / "tests" / "support" / "advised_calls.py", tmp_path]
    with ExitStack() as stack:
        for process in [stack.enter_context(started([*command, rank])) for rank in "01"]:
            _, errors = process.communicate(timeout=LONGEST_S)
            assert process.returncode == 0, errors
    ranks = zip(torch.load(tmp_path / "0.pt"), torch.load(tmp_path / "1.pt"), strict=True)
    local, powersgd, halved = (((one == other).all(dim=1).tolist(), sent) for (one, sent), (other, _) in ranks)
    whole = 4 * 64 * 64
    factors = 4 * 2 * (64 + 64)
    assert local == ([True, True, False, False, True], [whole, 0, 0, whole])
    assert powersgd == ([True] * 5, [whole, whole, factors, factors])
    assert halved == ([True] * 5, [whole // 2] * 4)
