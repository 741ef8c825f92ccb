"""Step logs as `gossim advise` reads them."""

import io
from pathlib import Path

import pandas as pd
import pytest

from gossim.decide.advice.inputs.options import Options
from gossim.decide.advice.inputs.parse import ask


def asked(text, **options):
    Path("log.csv").write_text(text)
    return ask(Options(["log.csv"], latency=0, bandwidth=1e9, model_size=1000, **options), Path("out"))


def test_warm_up_is_dropped_and_a_prefix_represents_the_log(folder):
    question = asked("rank,seconds\n0,30\n" + "0,0.1\n" * 500 + "0,0.3\n" * 500, workers=2)
    times = pd.read_csv(io.StringIO(*question.files.values()))["seconds"]
    assert sorted(times) == [0.1] * 500 + [0.3] * 500
    assert times[:100].mean() == pytest.approx(0.2, abs=0.005)
    assert "shuffled evenly" in str(question.assumed)
    assert "1 row as warm-up" in question.understood.text()


def test_machines_are_assigned_to_the_right_workers(folder):
    assert asked("host,seconds\nn10,1\nn0,1\nn2,1\n").machines == ["n0", "n2", "n10"]
    assert asked("host,rank,seconds\na,0,1\na,1,1\nb,0,2\n").machines == ["a/0", "a/1", "b/0"]
    places = {"europe": 1, "us": 2}
    assert asked("host,seconds\nparis,1\niowa,1\nohio,1\n", places=places).machines == ["iowa", "ohio", "paris"]
