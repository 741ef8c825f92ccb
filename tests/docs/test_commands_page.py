"""The study in the guide to comparisons runs as it is written."""

from __future__ import annotations

import json
import math
import re
import shlex

import pandas as pd
import pytest

from support.commands import ROOT, gossim_command
from support.examples import copy_examples
from support.files import read_yaml


@pytest.mark.slow
def test_the_study_ends_in_the_files_that_the_page_names(tmp_path):
    page = (ROOT / "docs" / "guides" / "comparing.md").read_text(encoding="utf-8")
    blocks = dict(re.findall(r"```(\w+)\n(.*?)```", page, re.DOTALL))
    copy_examples(tmp_path, "study.yaml")
    study = tmp_path / "study.yaml"
    shorter = {"repeats": 2, "until": {"time_s": 6}, "target": {"test_accuracy": 0.4}}
    study.write_text(json.dumps(read_yaml(study.read_text(encoding="utf-8")) | shorter))
    for line in blocks["sh"].splitlines():
        done = gossim_command(*shlex.split(line)[1:], cwd=tmp_path)
        assert done.returncode == 0, done.stderr
    files = (
        (ROOT / "docs" / "reference" / "results.md").read_text(encoding="utf-8").partition("## Sweep directories")[2]
    )
    for folder in ("runs/study,tuned/figures", "by_bytes"):
        assert all((tmp_path / folder / name).is_file() for name in re.findall(r"`figures/(\w+\.\w+)`", files))
        table = pd.read_csv(tmp_path / folder / "results.csv", index_col="arm")
        assert table.shape == (4, 2 * 4)  # values and marks
        assert (table.iloc[:, 0] < math.inf).all()
