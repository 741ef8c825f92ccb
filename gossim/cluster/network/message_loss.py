"""Message loss: random loss models for directed links, and network partitions."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Literal

from pydantic import PrivateAttr, Tag, model_validator

from ...base.rng import Purpose, draw_uniform, in_blocks
from ...base.validation.chosen import ChosenBy
from ...base.validation.fields import AS_TUPLE, Frozen, Indices, PositiveQuantity, Probability, Quantity, tagged
from ...base.validation.violations import broken_at, rule_error


class MessageLoss(Frozen):
    """A message loss model. Each directed link has a separate state and random stream."""

    name: str

    def losses(self, seed: int, sender: int, receiver: int) -> Iterator[bool]:
        """Yield, for each successive message on the link, whether it is lost. The sequence is infinite."""
        raise NotImplementedError

    @property
    def loss_rate(self) -> float:
        """The long-run fraction of messages that are lost."""
        raise NotImplementedError

    @staticmethod
    def uniform(seed: int, sender: int, receiver: int) -> Iterator[float]:
        return in_blocks(draw_uniform, seed, Purpose.LOSS, sender, receiver)


class Independent(MessageLoss):
    """Each message is lost with the same probability, independently of all others.

    Attributes:
        probability: The probability that a message is lost.
    """

    name: Literal["independent"] = "independent"
    probability: Probability

    @property
    def loss_rate(self) -> float:
        return self.probability

    def losses(self, seed: int, sender: int, receiver: int) -> Iterator[bool]:
        return (u < self.probability for u in self.uniform(seed, sender, receiver))


class GilbertElliott(MessageLoss):
    """Bursty loss: each link alternates between a good and a bad state, starting from the stationary distribution.

    Let g = `good_to_bad` and b = `bad_to_good`. In the long run, a link is in the bad state for the fraction g/(g + b)
    of its messages. The overall loss rate is the corresponding weighted mean of `loss_bad` and `loss_good`.
    Source: Gilbert 1960 (doi:10.1002/j.1538-7305.1960.tb03959.x); Elliott 1963.

    Attributes:
        good_to_bad: The probability g that a good link turns bad after a message.
        bad_to_good: The probability b that a bad link turns good after a message.
        loss_good: The probability that a message is lost while the link is good.
        loss_bad: The probability that a message is lost while the link is bad.
    """

    name: Literal["gilbert_elliott"] = "gilbert_elliott"
    good_to_bad: Probability
    bad_to_good: Probability
    loss_good: Probability = 0.0
    loss_bad: Probability = 1.0

    @property
    def loss_rate(self) -> float:
        bad = self.good_to_bad / (self.good_to_bad + self.bad_to_good)
        return bad * self.loss_bad + (1 - bad) * self.loss_good

    @model_validator(mode="after")
    def _require_transitions(self) -> GilbertElliott:
        if not self.good_to_bad + self.bad_to_good:
            raise broken_at(("bad_to_good",), self.bad_to_good, "must be > 0 if good_to_bad is 0")
        return self

    def losses(self, seed: int, sender: int, receiver: int) -> Iterator[bool]:
        uniform = self.uniform(seed, sender, receiver)
        bad = next(uniform) < self.good_to_bad / (self.good_to_bad + self.bad_to_good)
        while True:
            yield next(uniform) < (self.loss_bad if bad else self.loss_good)
            if next(uniform) < (self.bad_to_good if bad else self.good_to_bad):
                bad = not bad


LOSSES: dict[str, type[MessageLoss]] = {"independent": Independent, "gilbert_elliott": GilbertElliott}


class NetworkPartition(Frozen):
    """For a given time interval, workers in different groups cannot reach each other.

    A message between groups is lost if either its departure or its arrival falls within this interval. A worker that is
    not in any group can reach all others. If the arms have different numbers of workers, each arm uses only the indices
    that exist in it.

    If the groups cover all workers, a server that is not listed is in the group with the most workers. In a tie, that
    is the group with the lowest worker.

    Attributes:
        from_s: The simulated time at which the partition starts, in seconds.
        until_s: The simulated time at which the partition ends, in seconds.
        groups: The workers of each group, such as `[[0, 1], [2, 3]]`. With M workers, a server has the index M.
    """

    from_s: Quantity
    until_s: PositiveQuantity
    groups: Annotated[tuple[Indices, ...], AS_TUPLE]
    _group_of_servers: int | None = PrivateAttr(default=None)

    @model_validator(mode="after")
    def _check_interval_and_groups(self) -> NetworkPartition:
        if self.until_s <= self.from_s:
            raise broken_at(("until_s",), self.until_s, f"must be above from_s, {self.from_s:g}")
        if sum(map(bool, self.groups)) < 2:
            raise rule_error("must have at least two non-empty groups")
        members = [worker for group in self.groups for worker in group]
        twice = sorted({worker for worker in members if members.count(worker) > 1})
        if twice:
            raise rule_error(f"worker {twice[0]} is in two groups")
        return self

    def describe_out_of_range(self, workers: int) -> str | None:
        """Describe a setting that refers to a worker outside 0 … workers − 1, or return None if all are in range."""
        first = next((worker for group in self.groups for worker in group if worker >= workers), None)
        return None if first is None else f"groups has {first}"

    def with_servers(self, workers: int) -> NetworkPartition:
        """Return the partition for this many workers. If its groups cover them all, it also places the servers."""
        members = [[node for node in group if node < workers] for group in self.groups]
        if sum(map(len, members)) < workers:
            return self
        largest = max(filter(None, members), key=lambda group: (len(group), -min(group)))
        placed = self.model_copy()
        placed._group_of_servers = members.index(largest)
        return placed

    def group_of(self, node: int) -> int | None:
        for number, group in enumerate(self.groups):
            if node in group:
                return number
        return self._group_of_servers

    def unplaced(self, nodes: range) -> list[int]:
        """Return those of these nodes that are in no group, and so stay reachable for all."""
        return [node for node in nodes if self.group_of(node) is None]

    def separates(self, sender: int, receiver: int, time_s: float) -> bool:
        """Return whether the partition separates the two workers at this time."""
        if not self.from_s <= time_s < self.until_s:
            return False
        here = self.group_of(sender)
        there = self.group_of(receiver)
        return here is not None and there is not None and here != there


AnyLoss = Annotated[
    Annotated[Probability, Tag("a number")] | Annotated[MessageLoss, ChosenBy("name", LOSSES), Tag("a mapping")],
    tagged(),
]
