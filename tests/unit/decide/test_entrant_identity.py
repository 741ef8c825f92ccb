"""A ranking blames an entrant only for its own errors, and groups it by its class."""

import pytest
from pydantic import BaseModel, model_serializer

from gossim.decide.ranking.chart import group_of
from gossim.decide.study.axes import Grid
from gossim.decide.study.candidate import Candidate
from gossim.decide.study.score import SCORE, Score


class Interrupted(BaseModel):
    @model_serializer
    def _serialize(self):
        raise KeyboardInterrupt


def test_ctrl_c_inside_a_serializer_is_no_result(monkeypatch):
    monkeypatch.setattr(Candidate, "_screen", lambda *_: Interrupted().model_dump())
    with pytest.raises(KeyboardInterrupt):
        Candidate({}, Grid(0.1, [], [])).run_up_to(SCORE, {}, limits=True)


@pytest.mark.parametrize(("algorithm", "is_server"), [("hub", True), ("mine:hub", False)])
def test_the_class_of_an_entrant_decides_its_group(algorithm, is_server):
    score = Score({"arms": {"hub": {"algorithm": {"name": algorithm}}}}, {}, [], [])
    assert (group_of("hub", score) == "server") == is_server
