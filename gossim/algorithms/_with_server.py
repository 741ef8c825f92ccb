"""The base class of algorithms with a parameter server."""

from __future__ import annotations

from typing import ClassVar

from ..base.validation.fields import Timeout
from ..timing.settings import Settings
from ._base import Algorithm
from ._objection import may_fail
from ._rules import NEEDS_REPLY_TIMEOUT


class WithServer(Algorithm):
    """Base class for algorithms with a parameter server. After `timeout_s` without a reply, a worker continues."""

    family: ClassVar[str] = "server"
    waits_for: ClassVar[str] = "the server"
    servers: ClassVar[int] = 1
    one_start: ClassVar[str] = "replaces the workers' parameters by those of its server"
    uses_topology: ClassVar[bool] = False
    timeout_s: Timeout | None = None

    def unfit(self, settings: Settings) -> str | None:
        may_lose_answers = settings.loses_messages or may_fail(settings)
        return NEEDS_REPLY_TIMEOUT if may_lose_answers and self.timeout_s is None else None
