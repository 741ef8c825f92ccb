"""Errors keep their message and attributes when they are sent to another process."""

import pickle

import pytest

from gossim.base.errors import Diverged, FiguresFailed, ProcessLost, RunError, ScenarioError


@pytest.mark.parametrize(
    "error",
    [
        ScenarioError("scenario.yaml", ["workers: is required"]),
        Diverged(1.5, 20),
        FiguresFailed("the disk is full"),
        ProcessLost("a process exited"),
        RunError("failed", results=[1]),
    ],
    ids=lambda error: type(error).__name__,
)
def test_an_error_survives_pickling(error: Exception) -> None:
    restored = pickle.loads(pickle.dumps(error))
    assert (type(restored), str(restored), vars(restored)) == (type(error), str(error), vars(error))
