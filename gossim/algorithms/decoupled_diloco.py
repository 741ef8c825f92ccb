from __future__ import annotations

from collections.abc import Generator, Sequence
from typing import Any, Literal, NamedTuple, Self

from pydantic import model_validator

from gossim.algorithms import (
    Algorithm,
    AnyCompression,
    ErrorFeedback,
    Fragment,
    Message,
    NoCompression,
    Process,
    Reply,
    Server,
    Settings,
    Vector,
    Worker,
    check_fragments,
    overload_cautions,
)
from gossim.schema import Count, Fraction01, Fragments, Period, Positive, Quantity, broken_at


class DecoupledDiLoCo(Algorithm):
    """Decoupled DiLoCo: workers never wait, and a server updates the shared model as soon as enough workers have
    reported.

        algorithm: {name: decoupled_diloco, period: 10, quorum: 2, grace_s: 0.2}

    Use it for DiLoCo-style training that continues while some workers are slow or down. It needs a server and at least
    `quorum` running workers.

    The parameters are split into P fragments, each of which is merged once every H steps. The keys `fragments` and
    `period` set P and H. Rounds are numbered globally, and round t merges fragment t mod P. When the server receives
    the first report of a round, it asks the remaining workers for their reports.

    In each round, a worker takes H/P steps and sends a report to the server. If the server asks for the report earlier,
    the worker reports right after its current step. The report contains the fragment's update Δ_m = θ̂ − θ_m, where θ̂
    is the worker's last copy of the server's parameters θ. It also contains the number n of steps since the worker
    received that copy. A worker with n = 0 sends no report.

    After each step, the worker checks whether the server has sent a new fragment of θ. If so, it updates its copy:
    θ̂ ← θ. It also mixes the fragment into its local parameters: θ_m ← (1 − α) θ + α θ_m, where α = `mix`.

    The server waits until `quorum` workers have reported. It then waits for another `grace_s`, or until all workers
    have reported. It gives each worker's latest update the weight w = n b², where n is the reported number of steps and
    b is the worker's batch size. The paper defines the same weight in terms of tokens instead of samples. The server
    then updates the fragment as follows, and sends it to all workers. Here, η = `outer_rate`, μ = `outer_momentum`, and
    unit(v) = v/‖v‖.

        Δ = (Σ w ‖Δ_m‖/Σ w) · unit(Σ w unit(Δ_m))    (with average: mean, Δ = Σ w Δ_m/Σ w)
        v ← μv + Δ
        θ ← θ − η(Δ + μv)

    If a report arrives too late for its round, its update is discarded. To avoid this, make `grace_s` at least as long
    as one step plus one round trip. Neither the server nor the other workers wait for a failed worker. When that worker
    recovers, it continues from its local state. The run stops if fewer than `quorum` workers remain. Losses are
    evaluated at the server's θ.

    A run with a single worker has no server, and is plain SGD. In one special case, the algorithm equals `diloco` with
    `overlap_steps: 1`. In this case, all workers are equally fast, messages take no time, the quorum includes all
    workers, and `average` is `mean`.

    Cost: one fragment (1/P of a parameter vector) to the server and one back, for each worker and round.
    Evidence: independent implementation read. agentenv/yeto (00089f0, `syncer/src/merge.rs`) has the same weights,
    average of norms and directions, and outer step. The schedule was compared with the paper's algorithms 1 and 2 by
    reading. Those algorithms also have one shared count of rounds, a quorum, and workers that never wait.
    Differences: the paper's server counts the steps, and merges the fragments in order. In gossim, the first worker to
    take H/P steps starts a round, even if earlier rounds still lack a quorum. In the paper, workers send their counters
    after every step, and the server pulls a fragment from the workers in the quorum. In gossim, every worker pushes the
    fragment, even if the worker is too late for the round. The paper's grace window adapts to the idle time, and lasts
    up to one step in its experiments; `grace_s` is fixed. The paper and yeto's merge compute Δ_m from the server's
    latest θ instead of θ̂. These two differ if a worker reports before the result of the previous merge has reached it.
    The paper's fragments consist of whole tensors; gossim's are contiguous ranges of the parameter vector. The paper
    takes the plain weighted mean for embeddings. yeto averages norms and directions per tensor, and takes the weighted
    mean if the directions cancel. If they cancel in gossim, Δ = 0. The paper's server has one shard per worker;
    gossim's has one link. In the paper, a worker that restarts copies the parameters and optimizer state of another
    worker.
    Source: Douillard et al. 2026, arXiv:2604.21428, algorithms 1 and 2.

    Attributes:
        period: The number H of local steps between two merges of the same fragment. You can also give it in epochs, as
            in `2 epochs`.
        quorum: The number of workers whose reports the server needs for an outer step.
        fragments: The number P of fragments into which the parameters are split. It must divide `period`.
        mix: When a fragment of θ arrives, the worker mixes it with its local parameters. This key is the weight α of
            the local parameters. With 0, the fragment replaces the local parameters.
        grace_s: The time in seconds for which the server waits for more reports once it has the quorum.
        average: How the server combines the updates: `norm_and_direction` averages their norms and their directions
            separately, and `mean` takes their weighted mean.
        outer_rate: The learning rate η of the server's outer step.
        outer_momentum: The Nesterov momentum factor μ of the server's outer step.
        error_feedback: The factor of error feedback. It must be 0, because a worker does not know which of its updates
            the server used.
    """

    family = "local steps"
    servers = 1
    one_start = "averages the changes to one shared model"

    name: Literal["decoupled_diloco"] = "decoupled_diloco"
    period: Period
    quorum: Count
    fragments: Fragments = 1
    mix: Fraction01 = 0.0
    grace_s: Quantity = 0.0
    average: Literal["norm_and_direction", "mean"] = "norm_and_direction"
    outer_rate: Positive = 0.7
    outer_momentum: Fraction01 = 0.9
    compression: AnyCompression = NoCompression()
    error_feedback: ErrorFeedback = 0.0

    def worker(self, w: Worker) -> Process:
        if w.alone:
            yield from w.local_steps()
        parts = [Fragment(number, self.fragments) for number in range(self.fragments)]
        compressors = [w.compressor(self.compression, part=part) for part in parts]
        latest = [Received(w.compress(w.x, part=part), 0, w.steps) for part in parts]
        while True:
            announced = yield from self.train(w, latest)

            # A worker that is more than P rounds behind reports each fragment once.
            last = max(w.round, announced)
            for round_ in range(max(w.round, last + 1 - self.fragments), last + 1):
                number = round_ % self.fragments
                steps = w.steps - latest[number].steps
                if steps:  # zero if the fragment has just been received
                    change = compressors[number](latest[number].theta - w.x)
                    w.ask(w.server(), "add", change, by_lot=False, meanwhile=True, note=(number, steps, round_))
                    del change
            w.round = last + 1

    def train(self, w: Worker, latest: list[Received]) -> Generator[Any, Any, int]:
        """Take H/P steps, or fewer if the server announces a new round. Returns the latest announced round, or −1."""
        announced = -1
        for _ in range(self.period // self.fragments):
            yield from w.local_steps(1)
            announced = self.receive(w, latest)
            if announced >= w.round:
                break
        return announced

    def receive(self, w: Worker, latest: list[Received]) -> int:
        """Mix the newest fragments that have arrived into θ_m. Returns the latest round that was announced, or −1."""
        messages = w.receive()
        fragments = [message for message in messages if isinstance(message.note, tuple)]
        for message in sorted(fragments, key=lambda message: message.note[1], reverse=True):
            number, version = message.note
            if version > latest[number].version:
                (theta,) = message.vectors
                latest[number] = Received(theta, version, w.steps)
                w.x = (
                    w.x
                    - (1 - self.mix) * w.compress(w.x, part=Fragment(number, self.fragments))
                    + (1 - self.mix) * theta
                )
        return max((message.note for message in messages if isinstance(message.note, int)), default=-1)

    def add(self, server: Server, message: Message, reply: Reply) -> None:
        """Buffer an update on the server until its fragment has a quorum and the grace period is over."""
        number, _, round_ = message.note
        state = server.state(ServerState)
        if round_ > state.announced:
            state.announced = round_
            for worker in range(server.workers):
                if worker != message.sender:
                    server.send(worker, server.x, size_bytes=0, note=round_)  # only the note is read
        if round_ > state.merged.get(number, -1):
            server.hold(message, number, self.quorum, self.grace_s, self.outer_step)
        else:
            server.discard(message)

    def outer_step(self, server: Server, number: int, messages: list[Message]) -> None:
        """Take an outer step with the buffered updates of a fragment, and send the result to all workers."""
        batches = server.settings.batch_sizes_of(server.seed)
        weights = [message.note[1] * batches[message.sender] ** 2 for message in messages]
        changes = [message.vectors[0] for message in messages]
        if self.average == "mean":
            change = mean(weights, changes)
        else:
            change = norm_and_direction(weights, changes, server.settings.number_bits)
        state = server.state(ServerState)
        state.merged[number] = max(message.note[2] for message in messages)
        velocities = state.velocities
        velocities[number] = self.outer_momentum * velocities.get(number, server.zeros()) + change
        server.x -= self.outer_rate * (change + self.outer_momentum * velocities[number])
        server.version += 1
        theta = server.compress(server.x, part=Fragment(number, self.fragments))
        for worker in range(server.workers):
            server.send(worker, theta, note=(number, server.version))

    @model_validator(mode="after")
    def _check_fields(self) -> Self:
        if isinstance(self.period, int) and self.period % self.fragments:  # epochs are checked once converted
            raise broken_at(("fragments",), self.fragments, f"must divide the period, {self.period}")
        if self.fragments > 1 and self.compression.has_factors:
            rule = "must be 1 with the compression low_rank, because a fragment may end within a matrix"
            raise broken_at(("fragments",), self.fragments, rule)
        if self.error_feedback:
            rule = "must be 0, because a worker does not know which of its updates the server used"
            raise broken_at(("error_feedback",), self.error_feedback, rule)
        return self

    def unfit(self, settings: Settings) -> str | None:
        many = settings.workers > 1 and self.quorum > settings.workers
        return f"quorum = {self.quorum}: must be at most the number of workers, {settings.workers}" if many else None

    def check_size(self, settings: Settings, size_bytes: int) -> None:
        check_fragments("fragments", self.fragments, settings, size_bytes)
        super().check_size(settings, size_bytes // self.fragments)

    def cautions(self, settings: Settings) -> list[str]:
        cautions = overload_cautions(self, settings, settings.workers, period="period", instead="diloco")
        has_own_data = not settings.is_iid or settings.has_local_objectives
        if has_own_data and self.quorum < settings.workers and not self.grace_s:
            cautions.append(
                f"merges only the first {self.quorum} reports of a round, so the data of a slightly slower worker may "
                "never count; set grace_s to at least the time of a step and a round trip"
            )
        return cautions

    def discards_by_design(self) -> bool:
        return True


class Received(NamedTuple):
    """The last value θ̂ of a fragment that a worker has received, its version, and the worker's steps at that time."""

    theta: Vector
    version: int
    steps: int


class ServerState:
    """The latest `announced` round, and for each fragment its last `merged` round and its outer momentum v."""

    def __init__(self, server: Server):
        self.announced = -1
        self.merged: dict[int, int] = {}
        self.velocities: dict[int, Vector] = {}


def mean(weights: Sequence[float], values: Sequence[Any]) -> Any:
    """Return Σ w · value/Σ w."""
    total = sum(weights)
    terms = [weight / total * value for weight, value in zip(weights, values, strict=True)]
    return sum(terms[1:], terms[0])


def norm_and_direction(weights: Sequence[float], vectors: Sequence[Vector], number_bits: int) -> Any:
    """Return (Σ w ‖v‖/Σ w) · unit(Σ w · unit(v)), or 0 if the directions cancel up to their rounding errors."""
    direction = mean(weights, [unit(vector, 0.0) for vector in vectors])
    rounding = 2 * len(vectors) * (2.0**-52 if number_bits == 64 else 2.0**-23)
    return unit(direction, rounding) * mean(weights, [vector.norm() for vector in vectors])


def unit(vector: Vector, zero_up_to: float) -> Any:
    """Return v/‖v‖, or 0 if ‖v‖ is at most `zero_up_to`."""
    norm = vector.norm()
    is_long = (norm - zero_up_to).sign().clamp(min=0.0)
    return vector * is_long / (norm + (1 - is_long))
