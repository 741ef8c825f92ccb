"""Read the times of training steps from a trace of PyTorch's profiler."""

from __future__ import annotations

import gzip
import json
import re
import zlib
from bisect import bisect_right
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from ...base.errors import InputError
from ...base.files.guards import require_regular_file
from ...base.limits import TRACE_BYTES
from ...base.validation.violations import truncated_yaml
from ..from_file import within_memory
from ..text.numerals import Rule, number_or_nan, require
from .steps import DURATION, INSTANT, Profile, ProfiledStep, in_order, on_device

CHUNK_BYTES = 2**22

NAMED_STEP = re.compile(r"ProfilerStep#(\d{1,18})")
"""The events that `torch.profiler.profile.step` writes."""


COLLECTIVES = ("c10d::", "gloo:", "nccl:", "ncclKernel", "ncclDevKernel")
"""Prefixes of the names of communication events."""


LAUNCHES = ("cuda_runtime", "cuda_driver", "runtime")
DEVICE_WORK = ("kernel", "gpu_memcpy", "gpu_memset")
"""The categories of the CPU events that launch work on a device, and of the device events that perform it."""

WITH_COMMUNICATION = "steps include communication"

STUB_SHARE = 0.05
"""A last step that is shorter than this fraction of the shortest other step is considered empty."""

Event = dict[str, Any]


@within_memory
def read_kineto(file: str) -> Profile:
    """Read a `.json` or `.json.gz` trace from torch.profiler's `export_chrome_trace` or `tensorboard_trace_handler`.

    Raises:
        InputError: If the file has another format, or has no steps.
    """
    data = _read_json(file)
    raw_events = data.get("traceEvents") if isinstance(data, dict) else None
    if not isinstance(raw_events, list):
        raise InputError(f"{file}: is not a trace of PyTorch's profiler: it has no list `traceEvents`")
    events = [event for event in raw_events if isinstance(event, dict) and isinstance(event.get("name"), str)]
    step_events = [event for event in events if _is_step(event)]
    if not step_events:
        raise InputError(
            f"{file}: has no ProfilerStep# event: give torch.profiler.profile a schedule, call its step() "
            "after each step, and write the file in on_trace_ready, because events are dropped after each cycle"
        )

    rank, world_size = _rank_and_world_size(data, file)
    origin_us = _parse_number(step_events[0], "ts", INSTANT, file)  # seconds since 1970 would be rounded to 0.2 µs
    steps = in_order([_parse_step(event, origin_us, file) for event in step_events], file)
    timed = _timed_events(events, origin_us)

    warnings = []
    if _ends_with_a_stub(steps, timed):
        stub = steps.pop()
        warnings.append(f"{file}: step {stub.number} is left out, because the profiler was closed as it began")

    collectives = [
        event["name"] for event in timed if event["name"].startswith(COLLECTIVES) and _step_containing(steps, event)
    ]
    if collectives:
        warnings.append(f"{file}: {WITH_COMMUNICATION} ({collectives[0]}); compute.time_s should exclude it")

    if device_steps := on_device(steps, _device_spans(steps, timed)):
        steps = device_steps
    elif data.get("deviceProperties") or any(event["cat"] in (*LAUNCHES, *DEVICE_WORK) for event in timed):
        warnings.append(
            f"{file}: does not show each step on the device, so CPU times are used, and the CPU may run ahead"
        )

    process = f"{data.get('host_name')}:{step_events[0]['pid']}" if "pid" in step_events[0] else None
    return Profile(file, rank, world_size, steps, tuple(warnings), process)


def _timed_events(events: list[Event], origin_us: float) -> list[Event]:
    """Return the events that have valid times, in seconds since `origin_us`, with their category in lower case."""
    return [
        {
            **event,
            "cat": str(event.get("cat")).lower(),
            "ts": (event["ts"] - origin_us) * 1e-6,
            "dur": event.get("dur", 0) * 1e-6,
        }
        for event in events
        if _is_time(event.get("ts")) and _is_time(event.get("dur", 0))
    ]


def _read_json(file: str) -> Any:
    """Parse a trace that is within the limits. Raises InputError."""
    require_regular_file(file)
    try:
        _require_size(file)
        return json.loads(b"".join(_chunks(file)).decode("utf-8-sig"))
    except InputError:
        raise
    except (OSError, EOFError, UnicodeError, zlib.error) as error:
        raise InputError(f"{file}: cannot be read: {getattr(error, 'strerror', None) or error}") from None
    except RecursionError:
        raise InputError(f"{file}: is nested too deeply for a trace") from None
    except ValueError as error:
        raise InputError(f"{file}: is not valid JSON: {error}") from None


def _chunks(file: str) -> Iterator[bytes]:
    """Yield the unpacked content of a trace."""
    with gzip.open(file) if file.endswith(".gz") else open(file, "rb") as stream:
        while chunk := stream.read(CHUNK_BYTES):
            yield chunk


def _require_size(file: str) -> None:
    TRACE_BYTES.require(Path(file).stat().st_size, file)
    if not file.endswith(".gz"):
        return
    size = 0
    for chunk in _chunks(file):  # the size that an archive states may be false
        size += len(chunk)
        if size > TRACE_BYTES.maximum:
            raise InputError(f"{file}: is too large: {TRACE_BYTES.exceeded()}")


def _is_time(value: Any) -> bool:
    return type(value) in (int, float) and INSTANT.holds(value)


def _is_step(event: Event) -> bool:
    """Return whether this event is a step on the CPU.

    With a GPU, each step occurs a second time in another category.
    """
    on_gpu = str(event.get("cat", "")).lower().startswith("gpu")
    return event.get("ph") == "X" and not on_gpu and NAMED_STEP.fullmatch(event["name"]) is not None


def _parse_step(event: Event, origin_us: float, file: str) -> ProfiledStep:
    begins_us = _parse_number(event, "ts", INSTANT, file) - origin_us
    lasts_us = _parse_number(event, "dur", DURATION, file)
    return ProfiledStep(int(event["name"].partition("#")[2]), begins_us * 1e-6, lasts_us * 1e-6)


def _parse_number(event: Event, key: str, rule: Rule, file: str) -> float:
    text = str(event.get(key))
    require(rule, [number_or_nan(text)], [text], lambda _: f"{file}, {event['name']}: {key} = ")
    return float(text)


def _rank_and_world_size(data: dict[str, Any], file: str) -> tuple[int | None, int | None]:
    """Return the rank and world size, which the trace records if torch.distributed was initialised."""
    info = data.get("distributedInfo")
    if info is None:
        return None, None
    stated = info if isinstance(info, dict) else {}
    rank = stated.get("rank")
    size = stated.get("world_size")
    if type(rank) is not int or type(size) is not int or not 0 <= rank < size:
        raise InputError(f"{file}: distributedInfo = {truncated_yaml(info)}: must have a rank below its world_size")
    return rank, size


def _step_containing(steps: list[ProfiledStep], event: Event) -> ProfiledStep | None:
    """Return the step during which an event begins, if any. Here and below, its times are in seconds."""
    step = steps[bisect_right(steps, event["ts"], key=lambda step: step.begins_s) - 1]
    return step if step.begins_s <= event["ts"] < step.begins_s + step.seconds else None


def _ends_with_a_stub(steps: list[ProfiledStep], events: list[Event]) -> bool:
    """Return whether the last step is the empty one that the final `step()` call opened after the training loop.

    It contains no work but may still be long, because the profiler waits for the device when it is closed.
    """
    *others, last = steps
    work = [event for event in events if event["cat"] == "cpu_op" or "LaunchKernel" in event["name"]]
    working = {_step_containing(steps, event) for event in work if not _is_step(event)} - {None}
    if working:
        return last not in working
    return bool(others) and last.seconds < STUB_SHARE * min(step.seconds for step in others)


def _device_spans(steps: list[ProfiledStep], events: list[Event]) -> dict[int, tuple[float, float]]:
    """Return the start and end time on the device of the work that each step launched, by step number."""

    def correlation(event: Event) -> str:
        return str(event["args"].get("correlation", "")) if isinstance(event.get("args"), dict) else ""

    launched = {
        correlation(event): _step_containing(steps, event)
        for event in events
        if event["cat"] in LAUNCHES and correlation(event)
    }

    spans: dict[int, tuple[float, float]] = {}
    for event in events:
        step = launched.get(correlation(event)) if event["cat"] in DEVICE_WORK else None
        mark = NAMED_STEP.fullmatch(event["name"]) if event["cat"].startswith("gpu") else None
        if step:
            number = step.number
        elif mark:
            number = int(mark[1])
        else:
            continue
        begins_s, ends_s = spans.get(number, (event["ts"], event["ts"]))
        spans[number] = min(begins_s, event["ts"]), max(ends_s, event["ts"] + event["dur"])
    return spans
