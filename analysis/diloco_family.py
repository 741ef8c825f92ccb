"""Print two tables on DiLoCo and its variants: the traffic per step, and the goodput when workers fail.

Both come from timing-only simulations in which messages take no time.
"""

from __future__ import annotations

from typing import Any

import gossim

STEP_S, PERIOD = 0.1, 20
CLUSTER: dict[str, Any] = {
    "workers": 8,
    "problem": "none",
    "compute": {"time_s": STEP_S},
    "network": {"latency_s": 0.0, "bandwidth_bytes_per_s": None, "message_bytes": 10**6},
}

DILOCO = {"name": "diloco", "period": PERIOD, "outer": {"learning_rate": 0.7}}
RING = {"collective": "ring_events"}
TIMEOUT = {"timeout_s": 2 * STEP_S}
UNDER_CHURN: dict[str, dict[str, Any]] = {
    "allreduce": {"name": "allreduce", **RING},
    "allreduce with timeout_s": {"name": "allreduce", **RING, **TIMEOUT},
    "diloco": {**DILOCO, **RING},
    "diloco with timeout_s": {**DILOCO, **RING, **TIMEOUT},
    "noloco with timeout_s": {"name": "noloco", "period": PERIOD, **TIMEOUT},
    "decoupled_diloco": {"name": "decoupled_diloco", "period": PERIOD, "quorum": 4},
    "sgd": {"name": "sgd"},
}
"""Algorithms whose steps are counted while workers fail. Workers of `sgd` never wait."""


def simulate_timing(algorithms: dict[str, Any], **settings: Any) -> Any:
    """Run a timing-only simulation with one arm per algorithm, and return the table of probes."""
    arms = {name: {"algorithm": algorithm} for name, algorithm in algorithms.items()}
    return gossim.run(gossim.Scenario.parse({**CLUSTER, **settings, "arms": arms})).probes


def sent_in_a_step(fragments: tuple[int, ...] = (1, 2, 4, 10, 20)) -> dict[int, tuple[float, float]]:
    """Return the peak and mean traffic of a `diloco` worker per step, in multiples of the model size.

    Returns:
        The pair (peak, mean) for each number of fragments.
    """
    arms = {str(count): {**DILOCO, "fragments": count} for count in fragments}
    # Every second probe is in the middle of a step. The run stops after ten periods and half a step.
    probes = simulate_timing(
        arms, until={"time_s": (10 * PERIOD + 0.5) * STEP_S}, probe={"every_s": STEP_S / 2}
    )
    traffic = {}
    for arm, arm_probes in probes.groupby("arm", sort=False):
        per_step = (
            arm_probes["bytes_sent"].iloc[1::2].diff()
            / CLUSTER["network"]["message_bytes"]
            / CLUSTER["workers"]
        )
        traffic[int(arm)] = per_step.max(), per_step.mean()
    return traffic


def goodput(up_s: float, time_s: float = 2000.0) -> dict[str, float]:
    """Return each algorithm's steps under failures, relative to workers that fail but never wait.

    Args:
        up_s: The mean time until a worker fails. The mean downtime is a quarter of it.
        time_s: The simulated duration.
    """
    churn = {"name": "churn", "mean_up_s": up_s, "mean_down_s": up_s / 4, "parameters": "kept"}
    probes = simulate_timing(
        UNDER_CHURN, until={"time_s": time_s}, probe={"every_s": time_s}, faults=[churn]
    )
    steps = probes.groupby("arm", sort=False)["gradient_steps"].max()
    return dict(steps / steps["sgd"])


def main() -> None:
    """Print both tables in Markdown."""
    print("| fragments | peak per step | mean per step |\n|---:|---:|---:|")
    for fragments, (peak, mean) in sent_in_a_step().items():
        print(f"| {fragments} | {peak:.3f} | {mean:.3f} |")
    up_s = (50.0, 10.0)
    shares = [goodput(mean_s) for mean_s in up_s]
    print(
        f"\n| algorithm | {' | '.join(f'fails every {mean_s:g} s' for mean_s in up_s)} |\n|---|---:|---:|"
    )
    for name in UNDER_CHURN:
        print(f"| {name} | {' | '.join(f'{share[name]:.0%}' for share in shares)} |")


if __name__ == "__main__":
    main()
