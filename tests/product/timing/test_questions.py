"""Nodes answer requests by the method that the request names."""

from __future__ import annotations

from typing import Any

import pytest

from gossim import Algorithm, RunError
from gossim.testing import check_algorithm
from support.scenarios import only_arm, world_of


class Meets(Algorithm):
    """Worker 0 asks worker 2 once, at 0.1 s, and puts down what it hears."""

    question: str = "meet"

    def worker(self, w: Any) -> Any:
        w.step((yield from w.compute_gradient()))
        if w.index == 0:
            answer = yield w.ask(2, self.question, [w.x])
            HEARD.append((w.now_s, answer.sender, len(answer.vectors)))
            w.x = sum(answer.vectors) / 2
        yield from w.local_steps()

    def meet(self, other: Any, message: Any, reply: Any) -> None:
        HEARD.append((other.now_s, other.index, message.sender))
        reply(other.x, message.vectors[0])

    def alone(self, other: Any) -> None:
        """Takes no message and no reply, and so answers nothing."""


HEARD: list[tuple[float, int, int]] = []

EVEN: dict[str, Any] = {"compute": {"time_s": 0.1}, "network": {"latency_s": 0.25, "bandwidth_bytes_per_s": None}}


def run(question: str) -> Any:
    world = world_of(only_arm(**EVEN, algorithm=Meets(question=question), until={"time_s": 1.0}))
    for window in world.event_loop(10, 10):
        window.clear()
    return world


def test_the_named_handler_runs_on_the_receiving_node() -> None:
    HEARD.clear()
    world = run("meet")
    assert HEARD == [(0.35, 2, 0), (0.6, 2, 2)]
    assert world.network.messages_sent == 2
    assert not world.network.in_flight


@pytest.mark.parametrize(
    ("question", "near"),
    [("met", "; did you mean 'meet'?"), ("give_halve", "; did you mean 'give_half'?"), ("alone", "valid: ")],
)
def test_a_name_without_a_method_is_rejected(question: str, near: str) -> None:
    with pytest.raises(RunError, match=rf"has no method {question}\(self, node, message, reply\)") as refused:
        run(question)
    assert near in str(refused.value)


class OfAServer(Meets):
    servers = 1

    def worker(self, w: Any) -> Any:
        while True:
            gradient = yield from w.compute_gradient()
            if w.alone:
                w.step(gradient)
                continue
            w.accept((yield w.ask(w.server(), "step", [gradient])))

    def step(self, server: Any, message: Any, reply: Any) -> None:
        worker = message.sender
        server.step(message.vectors[0])
        server.answer(worker, reply)


def test_a_server_answers_by_a_method_too() -> None:
    check_algorithm(OfAServer(), clusters=2, workers=3)
