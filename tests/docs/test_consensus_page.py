"""Runs the examples of the pages on averaging and on objectives."""

from __future__ import annotations

import re

import pytest
import yaml

import gossim
from support.commands import ROOT, gossim_command
from support.scenarios import scenario

PAGE = "".join((ROOT / "docs" / name).read_text("utf-8") for name in ("guides/averaging.md", "reference/consensus.md"))
BLOCKS = re.findall(r"```(\w+)\n(.*?)```", PAGE, re.DOTALL)


@pytest.mark.slow
def test_the_examples_run_and_do_what_the_page_says(tmp_path):
    for language, block in BLOCKS:
        if block.startswith("# "):
            (tmp_path / block.splitlines()[0].removeprefix("# ")).write_text(block, encoding="utf-8")
        elif language == "python":
            exec(block, {})
        elif language == "sh":
            _, *arguments = block.split()
            done = gossim_command(*arguments, "--out", arguments[-1].removesuffix(".yaml"), cwd=tmp_path)
            assert done.returncode == 0, done.stderr
        else:
            assert scenario(**yaml.safe_load(block)).problem.parameters() == 2
    last = gossim.Results.open(tmp_path / "averaging").probes.groupby("arm", observed=True).last()
    assert last["mean_error"]["rounds"] == pytest.approx(last["consensus_variance"]["rounds"], abs=1e-9)
    assert last["mean_error"]["stuck"] > 100 * last["consensus_variance"]["stuck"]
    losses = gossim.Results.open(tmp_path / "bowl").probes["train_loss"]
    assert losses.iloc[-1] < losses.iloc[0] / 10
