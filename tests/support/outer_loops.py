"""DiLoCo and SlowMo under outages, as loops in NumPy.

A run tells a loop when each event happens, and which workers are in time for a mean. The loop decides whose state holds
the most work, and computes every parameter. Worker m has the loss ½ (x − x⋆_m)ᵀ A (x − x⋆_m), starts at 0, and uses
plain SGD.
"""

from __future__ import annotations

from contextlib import ExitStack
from dataclasses import dataclass, field
from typing import Any, NamedTuple
from unittest.mock import patch

import numpy as np

import gossim
from gossim.base.units import PER_SECOND
from gossim.timing.collectives.mean import AllReduceMean
from gossim.timing.nodes.group import Group
from gossim.timing.nodes.worker import Worker

LOST = -1


class Event(NamedTuple):
    """A call of the method `name` of a loop."""

    time_s: float
    name: str
    arguments: tuple[Any, ...] = ()


class Recorder:
    """Notes the events of a run that its timeline lacks. It never sees a parameter."""

    def __init__(self):
        self.context = None
        self.sends = []
        self.events = []

    def note(self, worker, name, *arguments):
        self.events.append(Event(worker.now_s, name, (worker.index, *arguments)))

    def bring(self, allreduce, round_, worker, contribution):
        self.note(worker, "hand_in")

    def compute_mean(self, allreduce, round_, decode):
        in_time = [worker.index for worker in round_.arrived]
        members = [worker.index for worker in round_.entered]
        self.events.append(Event(allreduce.context.clock.now_s, "average", (round_.number, in_time, members)))

    def end_round(self, group, compressor, is_late):
        self.note(group._worker, "take_mean", group._round.number)

    def use_up(self, worker, message):
        key = len(self.sends)
        self.sends.append(Event(message.sent / PER_SECOND, "send", (message.sender, key)))
        self.note(worker, "fetch" if message.round is None else "gossip", key)

    def begin_alone(self, worker):
        if worker.crashes:
            self.note(worker, "come_back", worker.returns)

    def fetch(self, worker):
        if worker.returns == "reset":
            self.note(worker, "give_up")

    def run(self, scenario):
        listeners = (
            (AllReduceMean, "bring", self.bring),
            (AllReduceMean, "_compute_mean", self.compute_mean),
            (Group, "_end_round", self.end_round),
            (Worker, "_use_up", self.use_up),
            (Worker, "begin_alone", self.begin_alone),
            (Worker, "_fetch", self.fetch),
        )
        with ExitStack() as stack:
            for owner, name, listener in listeners:
                stack.enter_context(patch.object(owner, name, self._preceded(getattr(owner, name), listener)))
            return gossim.run(scenario, quiet=True, jobs=1, figures=False)

    def _preceded(self, method, listener):
        """Return a method of a worker, a group or an all-reduce that first calls a listener."""

        def call(owner, *arguments, **options):
            context = getattr(owner, "_worker", owner).context
            if self.context is None and not context.is_preview:  # gossim may simulate a scenario more than once
                self.context = context
            if context is self.context:
                listener(owner, *arguments, **options)
            return method(owner, *arguments, **options)

        return call


def run_with_events(scenario, steps_s):
    """Return the results of a scenario, and its events in order. A step of worker m takes `steps_s[m]`."""
    recorder = Recorder()
    results = recorder.run(scenario)

    computing = results.timeline.query("activity == 'computing'").itertuples()
    finished = [row for row in computing if np.isclose(row.end_s - row.start_s, steps_s[row.worker], rtol=1e-9)]
    steps = [Event(row.end_s, "step", (row.worker,)) for row in finished]
    probes = [Event(time_s, "probe") for time_s in results.probes["time_s"]]
    return results, sorted([*steps, *recorder.sends, *recorder.events, *probes], key=lambda event: event.time_s)


class Shared(NamedTuple):
    """The shared parameters and momentum, and the number of the round for which they are ready."""

    theta: np.ndarray
    momentum: np.ndarray
    version: int


@dataclass
class Member:
    """A worker. `stepped` is x after its last step, and `rates` are those of the steps since its last hand-in.

    `means` counts the means that have led to x.
    """

    x: np.ndarray
    shared: Shared
    means: int = 0
    stepped: Any = None
    rates: list[float] = field(default_factory=list)


class OuterLoop:
    """What both algorithms have in common. `rate_at` gives the inner learning rate at a time."""

    def __init__(self, algorithm, spectrum, optima, rate_at):
        self.algorithm = algorithm
        self.spectrum = spectrum
        self.optima = optima
        self.rate_at = rate_at

        zeros = np.zeros(len(spectrum))
        self.members = [Member(zeros, Shared(zeros, zeros, 0)) for _ in optima]
        self.now_s = 0.0
        self.messages = {}
        self.means_in = {}
        self.means_after = {}
        self.handed_in = {}
        self.after_round = {}
        self.probed = []

    def values(self, events):
        """Return the parameters at the probes, in the shape `(probes, workers, dim)`."""
        for event in events:
            self.now_s = event.time_s
            getattr(self, event.name)(*event.arguments)
        return np.array(self.probed)

    def probe(self):
        self.probed.append([member.x for member in self.members])

    def step(self, worker):
        member = self.members[worker]
        rate = self.rate_at(self.now_s)
        member.x = member.x - rate * self.spectrum * (member.x - self.optima[worker])
        member.stepped = member.x
        member.rates.append(rate)

    def send(self, worker, key):
        member = self.members[worker]
        self.messages[key] = member.x
        self.means_in[key] = member.means

    def gossip(self, worker, key):
        """Add the term of one neighbour on the complete graph."""
        member = self.members[worker]
        member.x = member.x + (self.messages[key] - member.stepped) / len(self.members)

    def fetch(self, worker, key):
        assert self.means_in[key] >= self.members[worker].means, "it has fetched less work than it had"
        self.start_from(worker, self.messages[key], self.means_in[key])

    def give_up(self, worker):
        self.members[worker].means = 0

    def come_back(self, worker, parameters):
        self.members[worker].rates = []
        if parameters == "reset":
            self.start_from(worker, np.zeros(len(self.spectrum)), means=0)

    def start_from(self, worker, x, means):
        self.members[worker] = Member(x, Shared(x, np.zeros_like(x), LOST), means)

    def hand_in(self, worker):
        member = self.members[worker]
        self.handed_in[worker] = member.x, member.rates
        member.rates = []

    def rank(self, worker):
        """The state with the most work is the best. Of two with as much, it is the newer one."""
        member = self.members[worker]
        return member.means, member.shared.version

    def average(self, number, in_time, members):
        """Take the outer step with the workers that have the best state, and give that state to the others."""
        best = max(map(self.rank, in_time))
        contributors = [worker for worker in in_time if self.rank(worker) == best]
        shared = self.members[contributors[0]].shared
        for worker in members:
            if self.rank(worker) != best:
                self.members[worker].shared = shared._replace(version=LOST)
        self.means_after[number] = best[0] + 1

        models, rates = zip(*(self.handed_in[worker] for worker in contributors), strict=True)
        rate = np.mean([np.mean(own) for own in rates])
        theta, momentum = self.outer_step(number, shared, np.mean(models, axis=0), rate)
        self.after_round[number] = Shared(theta, momentum, number + 1)

    def take_mean(self, worker, number):
        member = self.members[worker]
        is_stale = member.shared.version == LOST
        assert self.means_after[number] > member.means, "the mean replaces more work than it holds"
        member.shared = self.after_round[number]
        member.means = self.means_after[number]
        kept = 0 if is_stale else self.own_share(number)
        member.x = kept * member.x + (1 - kept) * member.shared.theta

    def own_share(self, number):
        """Return the weight of a worker's own parameters after a round."""
        return 0


class DiLoCoLoop(OuterLoop):
    """Douillard et al. 2025, arXiv:2501.18512, algorithm 2, with Nesterov momentum as in PyTorch."""

    def is_in_fragment(self, number):
        fragments = self.algorithm["fragments"]
        return np.repeat(np.arange(fragments), len(self.spectrum) // fragments) == number % fragments

    def outer_step(self, number, shared, mean, rate):
        outer = self.algorithm["outer"]
        delta = shared.theta - mean
        momentum = outer["momentum"] * shared.momentum + delta
        theta = shared.theta - outer["learning_rate"] * (delta + outer["momentum"] * momentum)

        is_averaged = self.is_in_fragment(number)
        return np.where(is_averaged, theta, shared.theta), np.where(is_averaged, momentum, shared.momentum)

    def own_share(self, number):
        return np.where(self.is_in_fragment(number), self.algorithm["mix"], 1)


class SlowMoLoop(OuterLoop):
    """Wang et al. 2019, arXiv:1910.00643, algorithm 1."""

    def outer_step(self, number, shared, mean, rate):
        momentum = self.algorithm["slow_momentum"] * shared.momentum + (shared.theta - mean) / rate
        return shared.theta - self.algorithm["slow_rate"] * rate * momentum, momentum
