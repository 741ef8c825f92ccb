"""The ranks of a real run find each other, or report which are missing."""

import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from gossim import InputError, RunError
from gossim.runner.real.rendezvous import Rendezvous
from support.speed import LONGEST_S


@pytest.fixture(autouse=True)
def port(monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as free:
        number = free.getsockname()[1]
    monkeypatch.setenv("MASTER_ADDR", "127.0.0.1")
    monkeypatch.setenv("MASTER_PORT", str(number))
    return number


def join(ranks, size, patience_s):
    with ThreadPoolExecutor(len(ranks)) as pool:
        return [pool.submit(Rendezvous(rank, size, patience_s).join, "test") for rank in ranks]


@pytest.mark.parametrize(
    ("present", "missing", "patience_s"),
    [([0], "ranks 1, 2, 3", 0.3), ([2], "rank 0", 0.05), pytest.param([0, 1, 3], "rank 2", 3, marks=pytest.mark.slow)],
)
def test_every_rank_reports_the_missing_ones(present, missing, patience_s, port, monkeypatch, capsys):
    monkeypatch.setattr("gossim.runner.real.rendezvous.NOTICE_S", 2 * patience_s)
    for joined in join(present, 4, patience_s):
        with pytest.raises(RunError, match=f"^{missing} did not join at 127.0.0.1:{port}"):
            joined.result()
    assert capsys.readouterr().err.count(f"s for {missing}\n") == 1


@pytest.mark.parametrize(
    ("resolved", "used"),
    [
        (["127.0.1.1", "127.0.1.1", "192.0.2.1"], ["192.0.2.1"] * 3),
        (["127.0.1.1"] * 2, ["127.0.1.1"] * 2),
        (["192.0.2.1", "198.51.100.1"], ["192.0.2.1", "198.51.100.1"]),
    ],
)
def test_loopback_is_used_only_if_all_ranks_share_a_machine(resolved, used, port, monkeypatch):
    """The addresses are only exchanged as strings: all connections go to 127.0.0.1."""
    reach = Rendezvous._reach_store
    monkeypatch.setattr(Rendezvous, "_reach_store", lambda self: reach(self) and resolved[self.rank])
    joined = join(range(len(resolved)), len(resolved), LONGEST_S)
    assert [each.result()[1] for each in joined] == [f"{address}:{port}" for address in used]


@pytest.mark.parametrize("text", ["", "http", "70000"])
def test_an_invalid_port_is_rejected(text, monkeypatch):
    monkeypatch.setenv("MASTER_PORT", text)
    with pytest.raises(InputError, match="MASTER_PORT"):
        Rendezvous(0, 2, 1)
