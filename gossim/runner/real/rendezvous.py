"""Connect the ranks of a launcher to torch's key-value store, and report those that are missing."""

from __future__ import annotations

import os
import socket
import sys
import time
from contextlib import suppress
from datetime import timedelta
from ipaddress import ip_address

import torch.distributed as dist

from ...base.errors import InputError, RunError, error_line

POLL_S = 0.1

JOIN_PATIENCES = 3
"""How long a rank waits for the others, as a multiple of `--patience`."""

NOTICE_S = 10.0
"""Seconds after which a waiting rank prints which ranks are missing."""


class Rendezvous:
    """The rendezvous of `size` ranks at MASTER_ADDR and MASTER_PORT, as seen by one `rank`.

    torch's `env://` rendezvous waits silently for 30 minutes, and only counts the ranks that have joined.

    Raises:
        InputError: If one of the variables is missing or invalid.
    """

    def __init__(self, rank: int, size: int, patience_s: float):
        host = os.environ.get("MASTER_ADDR")
        port = os.environ.get("MASTER_PORT", "")
        if not (host and port.isdecimal() and 0 < int(port) < 2**16):
            raise InputError("--real: set MASTER_ADDR to the machine of rank 0, and MASTER_PORT to a free port there")
        self.host = host
        self.port = int(port)
        self.rank = rank
        self.size = size
        self.timeout_s = JOIN_PATIENCES * patience_s
        self.start_s = time.monotonic()
        self.has_notified = False

    def join(self, prefix: str) -> tuple[dist.Store, str]:
        """Wait for all ranks.

        Returns:
            The store under `prefix`, and its address as HOST:PORT. Processes listen on the interface that leads to this
            address, so it is a loopback address only if all ranks share one machine.

        Raises:
            RunError: If ranks are missing, with their numbers, or if the store cannot be opened.
        """
        is_server = self.rank == 0 and os.environ.get("TORCHELASTIC_USE_AGENT_STORE") != "True"
        try:
            server = self._open_store(is_server=True) if is_server else None
            reached = self._reach_store()
            store = dist.PrefixStore(prefix, server or self._open_store(is_server=False))
            store.set(f"joined/{self.rank}", reached)
            self._wait_for_ranks(store)
            if ip_address(reached).is_loopback:  # Debian resolves the local host name to 127.0.1.1
                others = (store.get(f"joined/{rank}").decode() for rank in range(self.size))
                reached = next((address for address in others if not ip_address(address).is_loopback), reached)
        except dist.DistError as error:
            raise RunError(f"rank {self.rank} cannot join at {self.host}:{self.port}: {error_line(error)}") from None
        return store, f"{reached}:{self.port}"

    def _open_store(self, is_server: bool) -> dist.Store:
        timeout = timedelta(seconds=self.timeout_s)
        return dist.TCPStore(self.host, self.port, is_master=is_server, timeout=timeout, wait_for_workers=False)

    def _reach_store(self) -> str:
        """Wait until the store accepts connections, and return its IP address as this machine resolves it."""
        while True:
            try:
                with socket.create_connection((self.host, self.port), min(NOTICE_S, self.timeout_s)) as connection:
                    return str(connection.getpeername()[0])
            except OSError as error:
                if not self._keep_waiting([0]):
                    raise self._missing_error([0], f" ({error_line(error)})") from None

    def _wait_for_ranks(self, store: dist.Store) -> None:
        missing = [rank for rank in range(self.size) if rank != self.rank]
        with suppress(dist.DistError):  # the store closes if rank 0 gives up first
            while missing := [rank for rank in missing if not store.check([f"joined/{rank}"])]:
                if not self._keep_waiting(missing):
                    break
        if missing:
            raise self._missing_error(missing)

    def _keep_waiting(self, missing: list[int]) -> bool:
        """Sleep briefly, and return whether there is time left."""
        time.sleep(POLL_S)
        waited_s = time.monotonic() - self.start_s
        if waited_s > NOTICE_S and not self.has_notified and 0 in (self.rank, *missing):
            self.has_notified = True
            print(f"rank {self.rank} waits up to {self.timeout_s:g} s for {_ranks(missing)}", file=sys.stderr)
        return waited_s < self.timeout_s

    def _missing_error(self, missing: list[int], reason: str = "") -> RunError:
        return RunError(
            f"{_ranks(missing)} did not join at {self.host}:{self.port} within {time.monotonic() - self.start_s:.0f} s"
            f"{reason}; start ranks 0 to {self.size - 1}, or raise --patience if they start slowly"
        )


def _ranks(numbers: list[int]) -> str:
    noun = "ranks" if len(numbers) > 1 else "rank"
    return f"{noun} {', '.join(map(str, numbers))}"
