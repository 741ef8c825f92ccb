"""Compare the clock with timings that others published, and write the table of docs/findings/validation.md.

Run it with `python -m benchmarks.validation.published`. It is deterministic, and takes about ten seconds.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from typing import Any

from gossim.base.files.atomic import write_text

from .page import PAGE
from .recorded import DATA, PACKET_BYTES, SEGMENT_BYTES
from .row import Row
from .simulation import arm_of, in_rounds, ran

BEGIN = "<!-- published: python -m benchmarks.validation.published writes what follows -->\n"
END = "<!-- end of the published timings -->\n"
MIB = 2**20
FITTED_WINDOW_BYTES = 6e6
"""A window that was chosen after seeing NCCL's times at 50 ms."""
LINUX_WINDOW_BYTES = 4 * MIB
"""The default limit of a send buffer on Linux (`tcp_wmem`)."""
RESNET_50_BYTES = 4 * 25_557_032
SGP_COMPUTE_S = (0.1, 0.2, 0.3)
"""Assumed times of a gradient, because the source states none."""
SGP_BASELINE = {"name": "allreduce", "collective": "recursive_doubling"}
"""The all-reduce of PyTorch's former `tcp` backend (`DataChannelTCP::allReduce`), which SGP's authors used on Ethernet.

Source: facebookresearch/stochastic_gradient_push (33c362c), `README.md` and `job_scripts/submit_AR_ETH.sh`.
"""


def rows() -> Iterator[Row]:
    """Yield every comparison. The `quantity` of a row says how it was simulated."""
    data = json.loads((DATA / "published_timings.json").read_text(encoding="utf-8"))
    yield from _nccl_rows(data["nccl"])
    yield from _gloo_rows(data["gloo"])
    yield from _sgp_rows(data["sgp"])


def _links(latency_s: float, bits_per_s: float, size_bytes: int, window_bytes: float | None) -> dict[str, Any]:
    return {
        "latency_s": latency_s,
        "bandwidth_bytes_per_s": bits_per_s / 8,
        "efficiency": SEGMENT_BYTES / PACKET_BYTES,
        "sharing": "fair",
        "message_bytes": size_bytes,
        "tcp_window_bytes": window_bytes,
    }


def _ring_s(workers: int, links: dict[str, Any]) -> float:
    arm = arm_of(workers, {"name": "allreduce", "collective": "ring"}, links, 300.0, {"time_s": 10.0})
    return in_rounds(arm, 0, 1)["coll"]


def _nccl_rows(data: dict[str, Any]) -> Iterator[Row]:
    for setting in data["settings"]:
        is_long = setting["latency_s"] > 0.01
        part = "NCCL's all-reduce, 50 ms" if is_long else "NCCL's all-reduce, 1 to 10 ms"
        for (size_mib, workers), seconds in zip(data["columns"], setting["seconds"], strict=True):
            case = f"{setting['latency_s']} s, {size_mib} MiB, {workers} nodes"
            for pieces, reading in ((workers, "one all-reduce per node"), (1, "a single all-reduce")):
                for window_bytes in (None, FITTED_WINDOW_BYTES) if is_long else (None,):
                    links = _links(setting["latency_s"], setting["bit_per_s"], size_mib * MIB // pieces, window_bytes)
                    method = f"{reading}, window of 6 MB" if window_bytes else reading
                    yield Row(part, case, method, seconds, pieces * _ring_s(workers, links))


def _gloo_rows(data: dict[str, Any]) -> Iterator[Row]:
    for latency_s, size_mib, seconds in data["transfers"]:
        for window_bytes, method in ((None, "no window"), (LINUX_WINDOW_BYTES, "window of 4 MiB")):
            links = _links(latency_s, data["bit_per_s"], size_mib * MIB, window_bytes)
            arm = arm_of(2, {"name": "gosgd_push", "push_probability": 1.0}, links, 19.0, {"time_s": 10.0})
            message = next(each for each in ran(arm, 0, timeline=True).timeline.intervals if each.activity == "message")
            case = f"{latency_s} s, {size_mib} MiB"
            yield Row("one message of gloo, 5 and 10 ms", case, method, seconds, message.end_s - message.start_s)


def _sgp_rows(data: dict[str, Any]) -> Iterator[Row]:
    links = _links(1e-4, data["bit_per_s"], RESNET_50_BYTES, None)
    measured = data["allreduce_hours"] / data["sgp_hours"]

    def steps(algorithm: dict[str, Any], topology: str, compute_s: float) -> int:
        arm = arm_of(data["nodes"], algorithm, links, 100.0, {"time_s": compute_s}, topology)
        return ran(arm, 0, timeline=False).workers[0].taken

    for compute_s in SGP_COMPUTE_S:
        sgp_steps = steps({"name": "sgp"}, "one_peer_exponential", compute_s)
        simulated = sgp_steps / steps(SGP_BASELINE, "complete", compute_s)
        method = "recursive doubling, gradients of 0.1 to 0.3 s"
        yield Row("speedup of SGP over all-reduce", f"{compute_s} s", method, measured, simulated)


def table(found: Sequence[Row]) -> str:
    """Return the range of simulated / measured for each part and method, as Markdown."""
    lines = [
        "| published | simulated with | comparisons | within 10% | simulated / measured |",
        "|---|---|--:|--:|--:|",
    ]
    for part, method in dict.fromkeys((row.part, row.quantity) for row in found):
        ratios = [row.ratio for row in found if (row.part, row.quantity) == (part, method) and row.ratio]
        close = sum(abs(ratio - 1) <= 0.1 for ratio in ratios)
        lines.append(f"| {part} | {method} | {len(ratios)} | {close} | {min(ratios):.2f} to {max(ratios):.2f} |")
    return "\n".join([*lines, ""])


def main() -> None:
    text = table(list(rows()))
    before, _, rest = PAGE.read_text(encoding="utf-8").partition(BEGIN)
    write_text(PAGE, f"{before}{BEGIN}\n{text}\n{END}{rest.partition(END)[2]}")
    print(text)


if __name__ == "__main__":
    main()
