"""The study in the guide to comparisons runs as it is written."""

from __future__ import annotations

import re
import shlex

import pandas as pd
import pytest

from support.commands import ROOT, gossim_command
from support.examples import copy_examples


@pytest.mark.slow
def test_the_study_ends_in_the_files_that_the_page_names(tmp_path):
    page = (ROOT / "docs" / "guides" / "comparing.md").read_text(encoding="utf-8")
    blocks = dict(re.findall(r"```(\w+)\n(.*?)```", page, re.DOTALL))
    copy_examples(tmp_path, "study.yaml")
    study = tmp_path / "study.yaml"
    study.write_text(study.read_text().replace("repeats: 5", "repeats: 2").replace("time_s: 30", "time_s: 6"))
    for line in blocks["sh"].splitlines():
        done = gossim_command(*shlex.split(line)[1:], cwd=tmp_path)
        assert done.returncode == 0, done.stderr
    files = (
        (ROOT / "docs" / "reference" / "results.md").read_text(encoding="utf-8").partition("## Sweep directories")[2]
    )
    for folder in ("runs/study,tuned/figures", "by_bytes"):
        assert all((tmp_path / folder / name).is_file() for name in re.findall(r"`figures/(\w+\.\w+)`", files))
        assert pd.read_csv(tmp_path / folder / "results.csv", index_col="arm").shape == (4, 2 * 4)  # values and marks
