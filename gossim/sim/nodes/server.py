"""A parameter server: one node with the parameters that all workers share."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar, cast

from ...errors import RunError, format_workers
from ...optimizers import Optimizer, optimizer_for
from ..network.message import Message
from ..state.context import Context
from ..state.protocols import Peers
from .node import Node

State = TypeVar("State")


class Server(Node):
    """A node that computes sums in no time, and never fails. Its number follows that of the last worker.

    Attributes:
        version: The number of steps that it has taken.
        known: The version that each worker has: the last that was sent to it, or that with which it recovered.
        clocks: The number of gradients that each worker has sent.
        collected: The number of gradients or changes in its buffer.
    """

    optimizer: Optimizer | None = None

    def __init__(self, context: Context, index: int, peers: Peers):
        super().__init__(context, index, peers)
        settings = context.settings
        optimizer_settings = settings.optimizer
        self._one_rate = optimizer_settings is None or optimizer_settings.one_rate
        if context.with_gradients and optimizer_settings and optimizer_settings.one_rate:
            self.optimizer = optimizer_for(optimizer_settings.of_worker(0), context.program, self.row, context.clock)
        self.version = 0
        self.known = dict.fromkeys(range(settings.workers), 0)
        self.clocks = dict.fromkeys(range(settings.workers), 0)
        self.collected = 0
        self._gradients_used = 0  # gradients along which its optimizer has stepped
        self._gradient_s: dict[int, float] = {}
        self._pending_replies: list[Callable[[], None]] = []
        self._named_rows: dict[str, int] = {}
        self._states: dict[object, object] = {}
        self._held: dict[int, dict[int, Message]] = {}
        self._contributors: list[int] = []  # the senders of collected gradients that count as steps
        self._waiting: dict[int, Callable[[], None]] = {}
        self._missing: set[int] = set()

    def staleness(self, worker: int) -> int:
        """Return how many gradients were applied since the server sent the parameters with which this worker has
        computed.
        """
        return self.version - self.known[worker]

    def step_along(self, message: Message, scale: float) -> None:
        """Take one step of the optimizer along the gradient in a message. It counts as a step of the sender.

        Args:
            message: The message; its rows are freed.
            scale: Multiplies the learning rate of this step.
        """
        self._step(message.row, scale, 1)
        self.version += 1
        self.clocks[message.sender] += 1
        self.use_up(message)
        self.peers.workers[message.sender].count_step()

    def step_along_row(self, row: int, scale: float, senders: list[int]) -> None:
        """Take one step of the optimizer along a row.

        Args:
            row: The row, which stays as it is.
            scale: Multiplies the learning rate of this step.
            senders: The worker of each gradient that is used for the first time, which counts as its step.
        """
        self._step(row, scale, len(senders))
        self.version += 1
        for worker in senders:
            self.peers.workers[worker].count_step()

    def _step(self, gradient: int, scale: float, count: int) -> None:
        """Take a step along the mean of `count` gradients. The schedule goes by the gradients per worker before it."""
        if not self._one_rate:
            raise RunError("a server takes its steps with one learning rate, and optimizer.learning_rate has several")
        if self.optimizer:
            self.optimizer.step(gradient, scale, at=self._gradients_used / self.context.settings.workers)
        self._gradients_used += count

    def kept(self, name: str) -> int:
        """Return a named row that the server keeps. It is zero at first."""
        if name not in self._named_rows:
            self._named_rows[name] = self.draft()
        return self._named_rows[name]

    def state(self, kind: Callable[[Server], State]) -> State:
        """Return an object that the server keeps for the algorithm. It is made at the first call, as `kind(server)`."""
        if kind not in self._states:
            self._states[kind] = kind(self)
        return cast(State, self._states[kind])

    def hold(
        self,
        message: Message,
        place: int,
        quorum: int,
        grace_s: float,
        act: Callable[[Server, int, list[Message]], None],
    ) -> None:
        """Keep a message at a place until enough workers have sent one there, instead of an earlier one of its sender.

        Args:
            message: The message.
            place: The number of the place.
            quorum: The number of workers that are enough.
            grace_s: How long the server then waits for the others.
            act: Called with the server, the place and its messages, in the order of their senders, at the end of an
                instant. The messages are used up after it.

        Raises:
            RunError: If too few workers are left for the quorum.
        """
        held = self._held.setdefault(place, {})
        earlier = held.pop(message.sender, None)
        held[message.sender] = message
        if earlier is not None:
            self.use_up(earlier)
        if self.context.settings.faults and len(held) < quorum:
            self._require_reachable_quorum(held, quorum)
        if earlier is None and len(held) in (quorum, len(self.known)):
            wait_s = 0.0 if len(held) == len(self.known) else grace_s
            self.context.clock.at_deadline(wait_s, lambda: self._act_on(place, held, act))

    def _require_reachable_quorum(self, held: dict[int, Message], quorum: int) -> None:
        lost = [worker.index for worker in self.peers.workers if worker.gone and worker.index not in held]
        if len(self.known) - len(lost) < quorum:
            rule = f"with {format_workers(lost)} down for good, a quorum of {quorum} is out of reach"
            raise RunError(f"at {self.context.clock.now_s:g} s, {rule}")

    def _act_on(self, place: int, held: dict[int, Message], act: Callable[[Server, int, list[Message]], None]) -> None:
        if self._held.get(place) is not held:
            return  # all had sent one before the time was over
        messages = [message for _, message in sorted(self._held.pop(place).items())]
        act(self, place, messages)
        for message in messages:
            self.use_up(message)

    def collect(self, message: Message, weight: float = 1.0, counts: bool = True) -> None:
        """Add the row in a message to the buffer, times a weight.

        Args:
            message: The message; its rows are freed.
            weight: The weight.
            counts: Whether it counts as a step of the sender when the server steps along it.
        """
        buffer = self.kept("buffer")
        self.combine(buffer, (1.0, buffer), (weight, message.row))
        self.collected += 1
        self.use_up(message)
        if counts:
            self._contributors.append(message.sender)

    def step_along_collected(self, scale: float = 1.0) -> None:
        """Take one step of the optimizer along the mean of the buffer, times `scale`, and empty the buffer."""
        buffer = self.kept("buffer")
        self.combine(buffer, (1 / self.collected, buffer))
        self._step(buffer, scale, self.collected)
        self._empty(buffer)

    def move_along_collected(self, rate: float) -> None:
        """Move the parameters against the mean of the buffer, x ← x − rate · mean, and empty the buffer."""
        buffer = self.kept("buffer")
        self.combine(self.row, (1.0, self.row), (-rate / self.collected, buffer))
        self._empty(buffer)

    def _empty(self, buffer: int) -> None:
        self.combine(buffer)
        self.collected = 0
        self.version += 1
        contributors, self._contributors = self._contributors, []
        for worker in contributors:
            self.peers.workers[worker].count_step()

    def send(self, worker: int, part: int | None = None, size_bytes: int | None = None, note: Any = None) -> None:
        """Send the current parameters to a worker's mailbox, without being asked. They are sent until they arrive.

        Args:
            worker: The number of the worker.
            part: Another row to send.
            size_bytes: The size of that row, if it is not a whole vector.
            note: Plain values that go with it and take no bytes.
        """
        self.known[worker] = self.version
        message = self.pack(worker, self.row if part is None else part, version=self.version, note=note)
        size_bytes = self.context.message_bytes if size_bytes is None else size_bytes
        self.context.network.send(message, size_bytes, self.peers.workers[worker].take_in, reliable=True)

    def answer(self, worker: int, reply: Callable[..., None], note: Any = None) -> None:
        """Answer `worker` with the current parameters and their version, and plain values, which take no bytes."""
        self.known[worker] = self.version
        reply(self.row, version=self.version, note=note)

    def relative_speed(self, worker: int, gradient_s: float) -> float:
        """Note how long a worker's gradients take, and return its speed as a share of the highest of workers that are
        up.
        """
        self._gradient_s[worker] = gradient_s
        others = [seconds for other, seconds in self._gradient_s.items() if self.peers.workers[other].up]
        return min(gradient_s, *others) / gradient_s if gradient_s else 1.0

    def answer_together(self, grace_s: float, worker: int, reply: Callable[..., None], note: Any = None) -> None:
        """Answer a worker with the parameters, together with all that ask in the next `grace_s` seconds.

        Args:
            grace_s: The time from the first question to all answers; 0 answers at once.
            worker: The worker that waits.
            reply: Sends it a copy of a row.
            note: Plain values, which take no bytes.
        """
        if not grace_s:
            self.answer(worker, reply, note)
            return
        clock = self.context.clock
        if not self._pending_replies:  # what arrives at the last tick is in time, and is served in a deadline too
            clock.at_deadline(grace_s, lambda: clock.at_deadline(0, self._answer_all))
        self._pending_replies.append(lambda: self.answer(worker, reply, note))

    def _answer_all(self) -> None:
        waiting, self._pending_replies = self._pending_replies, []
        for answer in waiting:
            answer()

    def answer_within(self, staleness: int, worker: int, reply: Callable[..., None], timeout_s: float | None) -> None:
        """Answer a worker with the parameters as soon as no worker is more than `staleness` gradients behind it.

        Args:
            staleness: The largest distance, in gradients.
            worker: The worker that waits.
            reply: Sends it a copy of a row.
            timeout_s: After this time, the server stops waiting for workers that are down. None: never.
        """
        self._waiting[worker] = lambda: self.answer(worker, reply)
        self._release(staleness)
        if worker in self._waiting and timeout_s is not None:
            self.context.clock.at_deadline(timeout_s, lambda: self._on_timeout(staleness))

    def catch_up(self, worker: int) -> None:
        """Note the version with which a worker recovers, and set its count to that of the others, so that it is not
        behind them.
        """
        self.known[worker] = self.peers.workers[worker].version
        self._missing.discard(worker)
        self._waiting.pop(worker, None)
        others = [clock for other, clock in self.clocks.items() if other not in (worker, *self._missing)]
        self.clocks[worker] = max(self.clocks[worker], min(others, default=0))

    def _on_timeout(self, staleness: int) -> None:
        self._missing |= {worker.index for worker in self.peers.workers if not worker.up}
        self._release(staleness)

    def _release(self, staleness: int) -> None:
        slowest = min((clock for worker, clock in self.clocks.items() if worker not in self._missing), default=0)
        for worker in [worker for worker in self._waiting if self.clocks[worker] - slowest <= staleness]:
            self._waiting.pop(worker)()
