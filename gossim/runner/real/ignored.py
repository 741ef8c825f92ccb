"""The parts of a scenario that a real run ignores."""

from __future__ import annotations

from collections.abc import Mapping

from ...algorithms._base import groups_of
from ...scenario.arm import Arm


def real_run_warnings(arms: Mapping[str, Arm]) -> list[str]:
    """Return a warning for each part of a scenario that a real run ignores."""
    arms = {name: arm for name, arm in arms.items() if arm.workers > 1}
    messages = []
    if arms:
        messages.append("the real network is used instead of the scenario's latency and bandwidth")
    if any(arm.until.steps for arm in arms.values()):
        messages.append("a real run ends with the last of `until.steps`, before the communication of that round")
    for name, arm in arms.items():
        groups = groups_of(arm.algorithm, arm)
        are_plain = (g.collective.name in ("ring", "ring_events", "gloo") and g.collective.in_front for g in groups)
        if not all(are_plain) or any(group.buckets for group in groups):
            messages.append(
                f"arms.{name}: torch's all-reduce of whole vectors is used; `collective` and `buckets` are ignored"
            )
    return messages
