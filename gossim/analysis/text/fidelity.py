"""Say how closely a simulation matches a real run."""

from __future__ import annotations

from ...base.formatting import counted
from ..measures.fidelity import RELATIVE, Deviation

QUANTITIES = dict(zip(RELATIVE, ("time", "steps", "messages", "staleness", "train loss"), strict=True))


def about_deviation(arm: str, deviation: Deviation | None) -> str:
    if deviation is None:
        return f"{arm}: no seed completed in both the real run and the simulation."

    # A limit on the time makes the durations equal, which says nothing.
    parts = [
        f"{error:+z.1%} in {QUANTITIES[key]}" for key, error in deviation.errors.items() if error or key != "time_s"
    ]
    return (
        f"{arm}: the simulation is off by {', '.join(parts)}; simulated workers wait "
        f"{deviation.simulated_idle:.1%} of the time, "
        f"the real workers {deviation.real_idle:.1%} ({counted(deviation.seeds, 'seed')})."
    )
