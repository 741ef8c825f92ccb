"""The calls with which PyTorch itself runs a candidate. It has none for backup workers, DiLoCo or gossip."""

from __future__ import annotations

from ...scenario.derived import message_bytes
from ...scenario.overrides import get_path
from .outcome import AdviceResults

FP16_HOOK = "`model.register_comm_hook(None, default_hooks.fp16_compress_hook)`"
BROADCAST = (
    "without DDP, first give all workers the same parameters with "
    "`for tensor in model.state_dict().values(): torch.distributed.broadcast(tensor, src=0)`"
)
MODULES = (
    "The hooks are in `torch.distributed.algorithms.ddp_comm_hooks`, the averager is in "
    "`torch.distributed.algorithms.model_averaging.averagers`, and the optimizer is in `torch.distributed.optim`."
)


def pytorch_call(outcome: AdviceResults, arm: str) -> str | None:
    """Return what to add to a script that uses DDP to run this candidate, or None."""
    if arm == outcome.baseline:
        return None
    sections = outcome.candidates[arm].arm
    algorithm = sections["algorithm"]
    if algorithm["name"] == "local_sgd":
        return f"`PostLocalSGDOptimizer` with `PeriodicModelAverager(period={algorithm['period']})`; {BROADCAST}"
    if algorithm["name"] != "allreduce" or algorithm.get("backup"):
        return None
    if rank := get_path(algorithm, "compression.rank"):
        state = f"powerSGD_hook.PowerSGDState(None, matrix_approximation_rank={rank}, start_powerSGD_iter=2)"
        return (
            f"`model.register_comm_hook({state}, powerSGD_hook.powerSGD_hook)`; the first `start_powerSGD_iter` steps, "
            "at least 2 and by default 1,000, are not compressed"
        )

    calls = []
    if count := get_path(sections, "optimizer.accumulate"):
        calls.append(f"`with model.no_sync():` around {count - 1} of every {count} forward and backward passes")
    if buckets := custom_buckets(outcome, arm):
        bucket_mib = message_bytes(outcome.results.scenario.arms[arm]) / buckets / 2**20
        calls.append(f"`DistributedDataParallel(model, bucket_cap_mb={bucket_mib:.3g})`")
    return ", and ".join(calls) or None


def custom_buckets(outcome: AdviceResults, arm: str) -> int | None:
    """Return the number of buckets that a candidate needs for its step time, unless it has those of DDP or none."""
    if arm == outcome.baseline:
        return None
    buckets = outcome.candidates[arm].arm["algorithm"].get("buckets")
    return buckets if isinstance(buckets, int) else None


def _replaces_ddp(outcome: AdviceResults, arm: str) -> bool:
    """Return whether the workers of a candidate communicate without DDP."""
    if arm == outcome.baseline:
        return False
    algorithm = outcome.candidates[arm].arm["algorithm"]
    return algorithm["name"] not in ("allreduce", "sgd") or bool(algorithm.get("backup"))


def pytorch_calls(outcome: AdviceResults, has_16_bits: bool) -> list[str]:
    """Return the calls for the methods that the answer names, and for 16-bit messages if these help."""
    calls = {}
    for arm in outcome.named:
        fallback = f"PyTorch has no call; {BROADCAST}" if _replaces_ddp(outcome, arm) else None
        calls[outcome.label(arm)] = pytorch_call(outcome, arm) or fallback
    if has_16_bits:
        calls["16-bit messages"] = FP16_HOOK

    lines = [f"For {label}: {call}." for label, call in calls.items() if call]
    needs_imports = any(name in line for line in lines for name in ("_hook", "Averager"))
    return [*lines, MODULES] if needs_imports else lines
