"""A user-defined algorithm behaves the same whatever is recorded."""

import pytest
import torch

import gossim
from gossim import Algorithm
from gossim.testing import check_algorithm, trajectory
from support.scenarios import only_arm, scenario

pytestmark = pytest.mark.system


class Visiting(Algorithm):
    """Reads or modifies a peer during its local steps. With `explicit`, these are written as a loop."""

    action: str = "write"
    explicit: bool = False

    def worker(self, w):
        while True:
            yield from self.train(w)
            if not w.alone:
                answer = yield w.ask(w.random_peer(), "visit", [w.x], None)
                w.x = answer.vectors[0]

    def train(self, w):
        if not self.explicit:
            yield from w.local_steps_until(0.3) if self.action == "draw" else w.local_steps(3)
            return
        for _ in range(10**9 if self.action == "draw" else 3):
            w.step((yield from w.compute_gradient()))
            if self.action == "draw" and w.rng.random() < 0.3:
                return

    def visit(self, other, message, reply):
        answer = other.x
        if self.action == "write":
            other.x = other.x / 2 + message.vectors[0] / 2
        elif self.action == "step":
            other.step(other.x - message.vectors[0])
        elif self.action == "read":
            answer *= other.mean_gradient_s + 1 / other.gradients
        elif self.action == "draw":
            answer *= other.rng.random()
        reply(answer)


@pytest.mark.parametrize("action", ["write", "step", "read", "draw"])
def test_local_steps_equal_an_explicit_loop_for_any_timeline(action):
    explicit, arm = (only_arm(algorithm=Visiting(action=action, explicit=flag)) for flag in (True, False))
    _, stats, rows = trajectory(explicit)
    for limit in (0, 15, 10**6):
        _, other_stats, other_rows = trajectory(arm, timeline_limit=limit)
        assert other_stats == stats
        assert torch.equal(torch.stack(other_rows), torch.stack(rows))


@pytest.mark.sample("read")
@pytest.mark.parametrize("action", ["write", "read"])
def test_results_depend_neither_on_seed_position_nor_on_probes(action):
    def final_loss(**sections):
        described = scenario(algorithm=Visiting(action=action), until={"time_s": 2}, **sections)
        return gossim.run(described).of_run("probes", "arm", 1).train_loss.iloc[-1]

    assert final_loss(seed=1) == final_loss(repeats=2) == final_loss(seed=1, probe={"every_s": 0.07, "layers": True})


def test_check_algorithm_accepts_writes_during_local_steps():
    check_algorithm(Visiting(), clusters=1, workers=3)
