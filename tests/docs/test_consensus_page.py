"""Runs the examples of the page on averaging."""

from __future__ import annotations

import re

import pytest
import yaml

import gossim
from support.commands import ROOT, gossim_command
from support.examples import copy_examples
from support.scenarios import scenario

PAGE = (ROOT / "docs" / "guides" / "averaging.md").read_text(encoding="utf-8")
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
    ring, star = gossim.Results.open(tmp_path / "graphs").summary()["averaging_time_s"]
    assert f"in {ring:g} steps, and the star in {star:g}," in PAGE
    (claim,) = re.findall(r"agrees on \d+, not \d+", PAGE)
    assert claim in str(gossim.Results.open(tmp_path / "averaging"))
    copy_examples(tmp_path, "bowl.py", "bowl.yaml")
    assert gossim_command("run", "bowl.yaml", "--out", "bowl", cwd=tmp_path).returncode == 0
    losses = gossim.Results.open(tmp_path / "bowl").probes["train_loss"]
    assert losses.iloc[-1] < losses.iloc[0] / 10
