"""Every task starts from the state that was given, and the given object stays as it was."""

from __future__ import annotations

import pytest

import gossim
from gossim.algorithms import ALGORITHMS
from support.scenarios import BASE

pytestmark = pytest.mark.system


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
def test_no_task_inherits_the_state_of_another(create, form, tmp_path):
    mine = create()
    source = form(scenario(mine))
    seen = []
    for out in (None, tmp_path, None, tmp_path):
        seen += losses(gossim.run(source, out))
        assert (mine._history, mine.counts) == ([], {})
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


def test_a_local_preset_can_be_varied_unless_it_has_code_of_its_own():
    class Preset(ALGORITHMS["local_sgd"]):
        period: int = 4

    class Changed(Preset):
        def worker(self, w):
            yield from w.local_steps(1)

    def probes(algorithm):
        return gossim.run(BASE | {"arms": {"a": algorithm}}, vary={"optimizer.learning_rate": [0.02, 0.05]}).probes

    assert probes(Preset()).equals(probes({"name": "local_sgd", "period": 4}))
    with pytest.raises(gossim.InputError, match="cannot be found"):
        probes(Changed())
