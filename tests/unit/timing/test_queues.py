"""A queue counts as growing only if it meets each condition. The ticks and counts are written out."""

from types import SimpleNamespace

import pytest

from gossim.cluster.network.link_rates import LinkRates
from gossim.timing.network.queues import Queues

END = 100


def longest(early, late, delivered=0, receivers=1):
    """Let node 0 send: `early` messages that arrive in the first half, `delivered` singly, and `late` that remain."""
    queues = Queues(LinkRates(1e6))

    def send(count, tick):
        transfers = [SimpleNamespace(sender=0, receiver=1 + n % receivers, size_bytes=8) for n in range(count)]
        for transfer in transfers:
            queues.add(transfer, tick)
        return transfers

    for transfer in send(early, END // 2):
        queues.remove(transfer)
    for _ in range(delivered):
        queues.remove(*send(1, END // 2 + 1))
    return queues.longest_growing(send(late, END // 2 + 1), END)


def test_a_growing_queue_is_described():
    assert longest(early=2, late=20, delivered=3, receivers=2) == {"side": "from", "node": 0, "queued": 20, "sent": 25}


@pytest.mark.parametrize(
    ("within", "beyond"),
    [
        ({"early": 20, "late": 30}, {"early": 20, "late": 31}),  # 1.5 times the early peak
        ({"early": 1, "late": 30, "delivered": 69}, {"early": 1, "late": 30, "delivered": 68}),  # 3√100
        ({"early": 1, "late": 20, "receivers": 10}, {"early": 1, "late": 21, "receivers": 10}),  # two for each peer
    ],
)
def test_each_condition_has_its_edge(within, beyond):
    assert not longest(**within)
    assert longest(**beyond)


def test_a_downlink_queues_the_messages_of_all_senders():
    queues = Queues(LinkRates(1e6))
    transfers = [SimpleNamespace(sender=n % 5, receiver=9, size_bytes=8) for n in range(15)]
    for transfer in transfers:
        queues.add(transfer, END)
    assert queues.longest_growing(transfers, END) == {"side": "to", "node": 9, "queued": 15, "sent": 15}


@pytest.mark.parametrize(
    ("ticks", "is_found"),
    [
        ([1] * 3 + [60] * 3 + [70] * 9, True),
        ([1] * 3 + [60] * 12, False),  # two rounds
        ([1] * 2 + [60] * 4 + [70] * 9, False),  # replies that begin late
    ],
)
def test_a_queue_is_found_although_each_of_its_messages_has_another_receiver(ticks, is_found):
    queues = Queues(LinkRates(1e6))
    transfers = [SimpleNamespace(sender=0, receiver=1 + n, size_bytes=8) for n in range(len(ticks))]
    for transfer, tick in zip(transfers, ticks, strict=True):
        queues.add(transfer, tick)
    assert bool(queues.longest_growing(transfers, END)) == is_found
