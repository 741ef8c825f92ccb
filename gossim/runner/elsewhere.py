"""Processes that this one did not start, on this machine or others, and that do work for it."""

from __future__ import annotations

import os
import platform
import sys
from collections.abc import Callable, Generator, Mapping
from pathlib import Path
from typing import NamedTuple, Protocol, Self

from ..errors import InputError
from ..scenario.scenario import Scenario
from .identity import Identity, told_changes
from .process_pool import Given, Name, Outcome


class Elsewhere(Protocol):
    """Processes on a cluster. `slots` is the number of tasks that run at a time."""

    slots: int

    def ended(
        self, work: Callable[[Given], Outcome], given: Mapping[Name, Given], on_gpu: bool
    ) -> Generator[dict[Name, Outcome], None, None]:
        """Do `work` with each of `given`, each on one core and, with `on_gpu`, on one GPU.

        Yields:
            What has ended since the last time, by name; nothing at a heartbeat.

        Raises:
            RunError: If too many processes are lost.
        """


class Home(NamedTuple):
    """What a process elsewhere must know about this one.

    Its results must be computed with `identity` on this kind of `device`. `directory` and `path` are the places of
    files and modules. `command` is for the manifest.
    """

    identity: Identity
    device: str
    directory: str
    path: list[str]
    command: list[str]

    @classmethod
    def of(cls, identity: Identity, device: str) -> Self:
        """Return the description of this process, for work with `identity` on this kind of device."""
        directory = os.getcwd()
        return cls(identity, device, directory, [folder or directory for folder in sys.path], sys.argv)

    def enter(self) -> None:
        """Read files and modules from the same places as the first process, if this machine has these folders."""
        if os.path.isdir(self.directory):
            os.chdir(self.directory)
        sys.path += [folder for folder in self.path if folder not in sys.path and os.path.exists(folder)]
        sys.argv = list(self.command)

    def refuse_other(self, identity: Identity, device: str) -> None:
        """Raise InputError unless the results would be the same as in the first process."""
        changes = identity.changes(self.identity)
        if device not in (self.device, "none"):
            changes.append(f"device was {self.device} and is {device}")
        if (own := identity.versions.get("gossim")) != (first := self.identity.versions.get("gossim")):
            changes.append(f"version of gossim was {first} and is {own}")
        if changes:
            raise InputError(f"{platform.node()} differs from the machine of the command: {told_changes(changes)}")


def device_of(scenario: Scenario) -> str:
    """Return the kind of device on which the scenario runs, `cuda` if an arm does.

    torch is imported only if this depends on the machine.
    """
    asked = {arm.device for arm in scenario.arms.values() if arm.problem is not None}
    if "cuda" in asked:
        return "cuda"
    if "auto" in asked and Path("/dev/nvidiactl").exists():
        from ..problems.build import device_named

        return device_named("auto").type
    return "cpu"
