"""Every task starts from the state that was given, and the given object shows what the last one recorded."""

from __future__ import annotations

import pytest

import gossim
from support.scenarios import BASE

pytestmark = pytest.mark.system

STEPS = [0, 0, 1, 1, 2, 2]


class Recording(gossim.Algorithm):
    counts: dict = {}  # noqa: RUF012
    _history: list = []  # noqa: RUF012
    _scale: float = 1.0

    def worker(self, w):
        for step in range(3):
            gradient = yield from w.compute_gradient()
            self.counts[w.index] = self.counts.get(w.index, 0) + 1
            self._history.append(step)
            w.step(self._scale * gradient / (self.counts[w.index] + len(self._history)))


def local_object():
    class Local(Recording):
        pass

    return Local()


def scenario(algorithm):
    noiseless = {"problem": {"model": {"name": "quadratic", "dim": 2}}, "compute": {"time_s": 1}}
    return BASE | noiseless | {"workers": 2, "repeats": 2, "arms": [algorithm]}


def losses(results):
    return results.probes.groupby("seed")["train_loss"].last().tolist()


@pytest.mark.sample("dict-Recording", "load-local_object", "<lambda>-Recording")
@pytest.mark.parametrize("create", [Recording, local_object])
@pytest.mark.parametrize("form", [dict, gossim.load, lambda data: gossim.load(data).override({"title": "other"})])
def test_no_task_inherits_what_the_object_shows(create, form, tmp_path):
    mine = create()
    history = mine._history
    source = form(scenario(mine))
    seen = []
    for out in (None, tmp_path, None, tmp_path):
        seen += losses(gossim.run(source, out))
        assert history == STEPS
        assert mine.counts == {0: 3, 1: 3}
    assert len(set(seen)) == 1
    assert not (tmp_path / "earlier").exists()


@pytest.mark.parametrize("create", [Recording, local_object])
def test_state_that_the_program_assigns_is_part_of_the_request(create, tmp_path):
    mine = create()
    first = losses(gossim.run(scenario(mine), tmp_path))
    mine._scale = 2.0
    doubled = losses(gossim.run(scenario(create()) | {"optimizer": {"learning_rate": 0.1}}))
    assert first != losses(gossim.run(scenario(mine), tmp_path)) == doubled


def test_tuning_starts_from_the_assigned_state():
    mine = Recording()
    mine._scale = 2.0
    tuned = gossim.tune(scenario(mine), {"optimizer.learning_rate": [0.01, 0.05]}, quiet=True)
    assert losses(tuned.results) == losses(gossim.run(scenario(mine)))


@pytest.mark.parametrize("deep", [False, True])
def test_a_copy_does_not_inherit_what_the_object_shows(deep):
    mine = Recording()
    first = losses(gossim.run(scenario(mine)))
    for again in (mine.model_copy(deep=deep), mine):
        assert losses(gossim.run(scenario(again))) == first
