"""Export a run as a Chrome trace for Perfetto (ui.perfetto.dev) and chrome://tracing.

The trace has one process per arm, one track per worker, and one arrow per message. The buckets of an overlapped
all-reduce are shown next to the worker's computation.

The format is the JSON object format of Google's "Trace Event Format". Timestamps are simulated time, in microseconds
with three decimals.
"""

from __future__ import annotations

import heapq
import itertools
import json
import math
from collections.abc import Iterator
from operator import itemgetter
from pathlib import Path
from typing import Any

import pandas as pd

from ...algorithms._by_path import Unimported
from ...base.errors import InputError
from ...base.files.guards import path_errors
from ...scenario.arm import Arm
from ...tables.kept_files import OVERWRITING, Writer
from ...tables.run_data import RunData

Event = dict[str, Any]


def write_trace(results: RunData, path: Path, arm: str | None = None, writer: Writer = OVERWRITING) -> int:
    """Write the first seed of each arm as a Chrome trace, one event per line.

    Args:
        results: The results of the run.
        path: The output file.
        arm: The name of the arm to export. If None, all arms are exported.
        writer: Decides what happens to an existing file. By default, it is overwritten.

    Returns:
        The number of message arrows in the trace.

    Raises:
        InputError: If the arm or the output directory does not exist, no activities were recorded, or the file cannot
            be written.
    """
    arms = results.scenario.arms
    if arm is not None and arm not in arms:
        raise InputError(f"--arm {arm}: must be one of {', '.join(arms)}")
    if not path.parent.is_dir():
        raise InputError(f"--out {path}: {path.parent} is not a directory")
    numbered = [(number, name) for number, name in enumerate(arms, 1) if arm in (None, name)]
    if not any((results.timeline["arm"] == name).any() for _, name in numbered):
        raise InputError(f"{'arm ' + repr(arm) if arm else 'the run'}: no activities were recorded")

    metadata = {"title": results.scenario.shown_title, "seed": results.scenario.seed}
    arrows = 0
    with (
        path_errors(path, "written"),
        writer.replacing(path) as temporary,
        temporary.open("w", encoding="utf-8", newline="\n") as file,
    ):
        file.write('{"displayTimeUnit": "ms", "otherData": ' + _to_json(metadata) + ', "traceEvents": [')
        separator = "\n"
        for number, name in numbered:
            for event in trace_events(results, name, number):
                file.write(separator + _to_json(event))
                separator = ",\n"
                arrows += event["ph"] == "s"
        file.write("\n]}\n")
    return arrows


def trace_events(results: RunData, arm: str, process: int) -> Iterator[Event]:
    """Yield the trace events of one arm: first the metadata, then all other events in chronological order.

    Tracks are numbered from 1, so worker m has track m + 1. A message is drawn as an arrow only if the timeline covers
    the sender when the message is sent and the receiver when it arrives.
    """
    seed = results.scenario.seed
    tables = {name: results.of_run(name, arm, seed) for name in ("timeline", "probes")}
    if tables["timeline"].empty:
        return

    workers = results.scenario.arms[arm].workers
    servers = _server_nodes(results.scenario.arms[arm], tables["timeline"]) if workers > 1 else []
    tracks = {m: f"worker {m}" for m in range(workers)}
    tracks |= {node: "server" if len(servers) == 1 else f"server {node - workers}" for node in servers}
    yield from _metadata_events(process, arm, tracks)

    slices = [*_activity_events(tables["timeline"], tracks)]
    track_ends = {event["tid"]: event["end"] for event in sorted(slices, key=lambda event: event["end"])}
    transfers = (
        *_message_arrows(tables["timeline"], track_ends, process),
        *_bucket_events(tables["timeline"], process),
    )
    timed = [*slices, *transfers, *_counter_events(tables["probes"])]
    timed.sort(key=itemgetter("ts"))  # stable sort: an activity precedes its arrows
    for event in heapq.merge(timed, _weight_events(results, arm), key=itemgetter("ts")):
        end = event.pop("end", event["ts"])
        length = {"dur": (end - event["ts"]) / 1000} if event["ph"] == "X" else {}
        yield {**event, "pid": process, "ts": event["ts"] / 1000, **length}


def _server_nodes(arm: Arm, timeline: pd.DataFrame) -> list[int]:
    """Return the node indices of the servers.

    The algorithm declares the number of servers. If the algorithm was not imported, the servers are taken to be the
    nodes other than workers that sent or received messages.
    """
    if not isinstance(arm.algorithm, Unimported):
        return [arm.workers + n for n in range(arm.algorithm.servers_among(arm.workers))]
    nodes = pd.concat([timeline["worker"], timeline["receiver"].dropna().astype("int64")])
    return sorted(int(node) for node in nodes.unique() if node >= arm.workers)


def _metadata_events(process: int, arm: str, tracks: dict[int, str]) -> Iterator[Event]:
    """Yield the metadata events that name and order the process and its tracks."""
    common = {"ph": "M", "pid": process, "tid": 0, "ts": 0}
    yield {**common, "name": "process_name", "args": {"name": arm}}
    yield {**common, "name": "process_sort_index", "args": {"sort_index": process}}
    for node, name in tracks.items():
        yield {**common, "tid": node + 1, "name": "thread_name", "args": {"name": name}}
        yield {**common, "tid": node + 1, "name": "thread_sort_index", "args": {"sort_index": node}}


def _activity_events(timeline: pd.DataFrame, tracks: dict[int, str]) -> Iterator[Event]:
    """Yield one slice per activity on each track. A server has a single activity that spans the whole timeline.

    In this function and the following ones, `ts` and `end` are integer nanoseconds, so that adjacent slices meet
    exactly.
    """
    for row in timeline[timeline["activity"] != "message"].itertuples():
        yield _activity_slice(row.worker, row.activity, _to_ns(row.start_s), _to_ns(row.end_s))
    for node, name in tracks.items():
        if name.startswith("server"):
            yield _activity_slice(node, "serving", 0, _to_ns(timeline["end_s"].max()))


def _activity_slice(node: int, activity: str, start: int, end: int) -> Event:
    return {"ph": "X", "name": activity, "cat": "activity", "tid": node + 1, "ts": start, "end": end}


def _bucket_events(timeline: pd.DataFrame, process: int) -> Iterator[Event]:
    """Yield the all-reduce buckets that are averaged while a worker computes.

    Buckets that overlap in time are shown on separate tracks.
    """
    is_bucket = (timeline["activity"] == "message") & timeline["receiver"].isna() & timeline["size_bytes"].notna()
    for number, row in enumerate(timeline[is_bucket].itertuples()):
        bucket = {"name": "bucket", "cat": "collective", "id": _flow_id(process, number), "tid": row.worker + 1}
        yield {**bucket, "ph": "b", "ts": _to_ns(row.start_s), "args": {"size_bytes": int(row.size_bytes)}}
        yield {**bucket, "ph": "e", "ts": _to_ns(row.end_s)}


def _message_arrows(timeline: pd.DataFrame, track_ends: dict[int, int], process: int) -> Iterator[Event]:
    messages = timeline[(timeline["activity"] == "message") & timeline["receiver"].notna()]
    for number, row in enumerate(messages.itertuples()):
        start = _to_ns(row.start_s)
        end = _to_ns(row.end_s)
        sender = row.worker + 1
        receiver = int(row.receiver) + 1
        if start < track_ends.get(sender, 0) and end < track_ends.get(receiver, 0):
            arrow = {"name": "message", "cat": "message", "id": _flow_id(process, number)}
            args = {"receiver": int(row.receiver), "size_bytes": int(row.size_bytes)}
            yield {**arrow, "ph": "s", "tid": sender, "ts": start, "args": args}
            yield {**arrow, "ph": "f", "bp": "e", "tid": receiver, "ts": end}


def _counter_events(probes: pd.DataFrame) -> Iterator[Event]:
    """Yield counter events for Σα, the weight in flight and the consensus distance at each probe."""
    names = {"alpha_sum": "Σα", "alpha_in_flight": "α in flight", "consensus_distance": "consensus distance"}
    for column, name in names.items():
        for time_s, value in zip(probes["time_s"], probes[column], strict=True):
            if math.isfinite(value):
                yield {"ph": "C", "name": name, "tid": 0, "ts": _to_ns(time_s), "args": {column: value}}


def _weight_events(results: RunData, arm: str) -> Iterator[Event]:
    """Yield the workers' weights α at each probe. The table is read in chunks because it may not fit in memory."""
    pieces = results.pieces_of_run("workers", arm, results.scenario.seed, ["time_s", "worker", "alpha"])
    rows = (row for piece in pieces for row in piece.dropna().sort_values("time_s", kind="stable").to_numpy().tolist())
    for time_s, held in itertools.groupby(rows, itemgetter(0)):
        args = {f"worker {worker:.0f}": alpha for _, worker, alpha in held}
        yield {"ph": "C", "name": "α", "tid": 0, "ts": _to_ns(time_s), "args": args}


def _flow_id(process: int, number: int) -> str:
    """Return an ID that is unique within the file. Perfetto drops flows whose ID is not a hexadecimal integer."""
    return f"{process << 32 | number:#x}"


def _to_ns(seconds: float) -> int:
    return round(seconds * 1e9)


def _to_json(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False, allow_nan=False)
