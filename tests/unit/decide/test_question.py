"""Step logs as `gossim advise` reads them."""

import io

import pandas as pd
import pytest

from gossim import InputError
from gossim.decide.question import Question


def read(folder, text, **sections):
    (folder / "log.csv").write_text(text)
    question = Question(sections)
    question.read_steps([folder / "log.csv"])
    return question.machines


def test_warm_up_is_dropped_and_a_prefix_represents_the_log(tmp_path):
    (tmp_path / "log.csv").write_text("rank,seconds\n0,30\n" + "0,0.1\n" * 500 + "0,1\n" * 500)
    question = Question({})
    times = pd.read_csv(io.StringIO(question.read_steps([tmp_path / "log.csv"])))["seconds"]
    assert sorted(times) == [0.1] * 500 + [1] * 500
    assert times[:100].mean() == pytest.approx(0.55, abs=0.02)
    assert all(words in str(question.assumed) for words in ("warm-up", "shuffled evenly"))


def test_machines_are_assigned_to_the_right_workers(tmp_path):
    assert read(tmp_path, "host,seconds\nn10,1\nn0,1\nn2,1\n") == ["n0", "n2", "n10"]
    assert read(tmp_path, "host,rank,seconds\na,0,1\na,1,1\nb,0,2\n") == ["a/0", "a/1", "b/0"]
    places = {"places": {"europe": 1, "us": 2}}
    assert read(tmp_path, "host,seconds\nparis,1\niowa,1\nohio,1\n", network=places) == ["iowa", "ohio", "paris"]
    with pytest.raises(InputError, match="only increase"):
        read(tmp_path, "time,host,step_ms\n" + "".join(f"{1000 + n},a,100\n" for n in range(20)))
