"""Build the data for the animation: node positions, worker activities, messages in flight and consensus distances."""

from __future__ import annotations

import json
import math
from bisect import bisect_right
from collections.abc import Iterable
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from ..analysis.measures.slow_workers import slow_in_first_seed
from ..analysis.measures.time_use import time_shares
from ..analysis.text.causes import describe_shares
from ..analysis.weights.alpha_history import AlphaHistory, Changes, NoHistory, alpha_history
from ..base.errors import RunError
from ..base.files.trust import Trust, trusting
from ..base.formatting import round_significant
from ..plots.losses import shown_loss
from ..plots.style import of_first_seed
from ..scenario.arm import Arm
from ..tables.run_data import RunData
from ..timing.core.timeline import TIMELINE_INTERVALS

MAX_WORKERS = 64
"""The maximum number of workers shown per arm. The workers with the lowest indices are shown."""

MAX_ARMS = 12

MAX_ANIMATION_CHARACTERS = 1_500_000
"""The maximum size of the animation's JSON data. A longer animation is truncated in time."""

FRAMES = 20_000
"""Times are rounded to 1/FRAMES of the duration or finer, which is much less than one pixel of the slider."""

CODES = {"computing": "c", "waiting": "w", "sending": "s", "down": "d"}

WEIGHT_DIGITS = 7
"""The significant digits of a weight, and so of the sum of all weights in a frame."""

Animation = dict[str, Any]

History = AlphaHistory | NoHistory | None
"""The weights of an arm at every instant, or why they are known only at probes, or None if it has no weights."""


LAID_OUT = {"grid", "torus", "hypercube", "star", "erdos_renyi", "k_regular"}
"""The topologies that are drawn with a networkx layout, which makes them easier to recognise.

All others are drawn on a circle. This includes graphs from files, which are not opened because they may be untrusted.
"""

MAX_LINKS_PER_WORKER = 6
"""Links are not drawn if the graph has more than this many per worker, because they would hide the messages."""


def animation(results: RunData) -> Animation | None:
    """Return the JSON-serialisable animation data of the first seed, or None if no activity was recorded."""
    recorded = set(results.timeline["arm"])
    arms = [arm for arm in results.scenario.arms if arm in recorded]
    if not arms:
        return None
    shown = arms[:MAX_ARMS]
    end_s = _end_s(results, shown)
    histories = {arm: _history(results, arm, end_s) for arm in shown}
    data = _animation_data(results, histories, end_s)
    while (size := len(script_json(data))) > MAX_ANIMATION_CHARACTERS:
        end_s /= max(2, size // MAX_ANIMATION_CHARACTERS)
        data = _animation_data(results, histories, end_s)
    return data | {"left_out": len(arms) - len(shown)}


def script_json(value: Any) -> str:
    """Serialise `value` as compact JSON, with `<` escaped so that no string can close the `<script>` element."""
    return json.dumps(value, separators=(",", ":"), allow_nan=False).replace("<", "\\u003c")


def _end_s(results: RunData, arms: list[str]) -> float:
    """Return the time up to which the activities of all these arms are known.

    If an arm's timeline was truncated, this is the end of its last recorded activity.
    """
    truncated: list[float] = []
    ends: list[float] = []
    for arm in arms:
        intervals = of_first_seed(results, "timeline", arm)
        (truncated if len(intervals) >= TIMELINE_INTERVALS else ends).append(float(intervals["end_s"].max()))
    return min(truncated) if truncated else max(ends)


def _history(results: RunData, arm: str, end_s: float) -> History:
    if of_first_seed(results, "probes", arm, ["alpha_sum"])["alpha_sum"].isna().all():
        return None
    if results.scenario.arms[arm].workers > MAX_WORKERS:
        return NoHistory("not all of its workers are shown")
    try:
        return alpha_history(results, arm, end_s)
    except NoHistory as reason:
        return reason


def _animation_data(results: RunData, histories: dict[str, History], end_s: float) -> Animation:
    arms = list(histories)
    arm_data = [_arm_data(results, arm, history, end_s) for arm, history in histories.items()]
    held = [worker for arm in arm_data if arm["weights"] for worker in arm["weights"]["workers"]]
    weights = [alpha for worker in held for alpha in worker["alpha"] if alpha is not None]
    distances = [
        distance for arm in arm_data for row in arm["distance"] or () for distance in row if distance is not None
    ]
    return {
        "start_s": _opening_time_s(results.timeline[results.timeline["arm"].isin(arms)], end_s),
        "end_s": end_s,
        "step_s": _typical_step_s(results, arms),
        "alpha_max": max(weights, default=None),
        "distance_max": max(distances, default=None),
        "loss": (shown_loss(results) or "").replace("_", " "),
        "arms": arm_data,
    }


def _opening_time_s(timeline: pd.DataFrame, end_s: float) -> float:
    """Choose the opening frame: an early time with the most idle workers and, if possible, a message in flight."""
    middles = (timeline["start_s"] + timeline["end_s"]) / 2
    early = middles.between(end_s / 20, end_s / 2)
    sent = early & (timeline["activity"] == "message")
    times = np.sort(middles[sent if sent.any() else early])
    idle = timeline[timeline["activity"].isin(["waiting", "down"])]
    count = np.searchsorted(np.sort(idle["start_s"]), times) - np.searchsorted(np.sort(idle["end_s"]), times)
    return float(times[count.argmax()]) if len(times) else 0.0


def _worker_states(results: RunData, arm: str, end_s: float) -> pd.DataFrame:
    """Return the displayed rows of the `workers` table, which is read in chunks because it may not fit in memory."""
    shown = []
    for piece in results.pieces_of_run("workers", arm, results.scenario.seed):
        shown.append(piece[(piece["worker"] < MAX_WORKERS) & (piece["time_s"] <= end_s)].copy())
    return pd.concat(shown)


def _arm_caption(results: RunData, name: str) -> str:
    """Describe where the time of an arm's workers goes, and their total throughput."""
    last = of_first_seed(results, "probes", name).iloc[-1]
    spent = of_first_seed(results, "activities", name)
    if not last["time_s"] or spent.empty:
        return ""
    rate = f"{round_significant(last.gradient_steps / last.time_s, 2):,g} steps per second"
    if results.scenario.arms[name].can_restart:
        rate += ", including those that a restart undoes"
    if len(spent) == 1:
        return f"The single worker takes {rate}."
    return f"Workers spend {describe_shares(time_shares(results)[name])}; together they take {rate}."


def _typical_step_s(results: RunData, arms: list[str]) -> float | None:
    steps = results.timeline[results.timeline["arm"].isin(arms) & (results.timeline["activity"] == "computing")]
    return None if steps.empty else float((steps["end_s"] - steps["start_s"]).median())


def _arm_data(results: RunData, name: str, history: History, end_s: float) -> Animation:
    arm = results.scenario.arms[name]
    workers = min(arm.workers, MAX_WORKERS)
    intervals = of_first_seed(results, "timeline", name)
    intervals = intervals[(intervals["start_s"] < end_s) & (intervals["worker"] < workers)]
    servers = arm.nodes - arm.workers if arm.workers == workers else 0
    layout = node_layout(arm, results.scenario.seed, servers) if arm.workers == workers else None
    if layout is None:
        layout = NodeLayout(_circle_positions(workers), [])
    probes = of_first_seed(results, "probes", name)
    probes = probes[probes["time_s"] <= end_s]
    measure = shown_loss(results)
    states = _worker_states(results, name, end_s)
    slow = slow_in_first_seed(results, name)
    return {
        "name": name,
        "sentence": _arm_caption(results, name),
        "slow": [worker for worker in slow if worker < workers],
        "workers": workers,
        "all_workers": arm.workers,
        "end_s": float(of_first_seed(results, "probes", name)["time_s"].max()),
        "xy": layout.xy,
        "links": layout.links,
        "probe_s": _round_times(probes["time_s"], end_s),
        "steps": probes["gradient_steps"].tolist(),
        "losses": _round_numbers(probes[measure]) if measure else None,
        "weights": _weights(history, probes, states, end_s),
        "distance": _by_worker(states, "distance"),
        "activities": [
            _encode_activities(intervals[intervals["worker"] == worker], end_s) for worker in range(workers)
        ],
        "messages": _encode_flights(history, end_s)
        if isinstance(history, AlphaHistory)
        else _encode_messages(intervals, len(layout.xy), end_s),
    }


def _weights(history: History, probes: pd.DataFrame, states: pd.DataFrame, end_s: float) -> Animation | None:
    """Return the changes of the weight of each worker and of the lost weight, or None if the arm has no weights.

    Without a replay, they change only at probes, and `at_probes` says why. The weight of all messages, and that of the
    workers that are not shown, are then given too, so that the sum is still complete.
    """
    if history is None:
        return None
    if isinstance(history, AlphaHistory):
        workers = [_encode_changes(changes, end_s) for changes in history.workers]
        return {"workers": workers, "lost": _encode_changes(history.lost, end_s)}
    held = states.pivot(index="time_s", columns="worker", values="alpha")
    totals = probes.set_index("time_s")
    others = totals["alpha_sum"] - totals["alpha_in_flight"] - held.sum(axis=1)

    def encoded(weights: pd.Series) -> Animation:
        changes = Changes()
        for time_s, value in weights.items():
            changes.note(time_s, value)
        return _encode_changes(changes, end_s)

    return {
        "workers": [encoded(held[worker]) for worker in held],
        "lost": encoded(totals["alpha_lost"]),
        "messages": encoded(totals["alpha_in_flight"]),
        "others": encoded(others.round(12)),
        "at_probes": str(history),
    }


def _encode_changes(changes: Changes, end_s: float) -> Animation:
    count = bisect_right(changes.times_s, end_s)
    return {
        "from": _round_times(changes.times_s[:count], end_s),
        "alpha": _round_numbers(changes.values[:count], WEIGHT_DIGITS),
    }


def _encode_flights(history: AlphaHistory, end_s: float) -> Animation:
    """Return the messages that hold weight. Each travels until `there`, and then waits in a mailbox until `ended`."""
    flights = [flight for flight in history.flights if flight.sent_s <= end_s]
    ended_s = [min(flight.ended_s, 3 * end_s) for flight in flights]
    there_s = [
        end if flight.arrived_s is None else flight.arrived_s for flight, end in zip(flights, ended_s, strict=True)
    ]
    return {
        "from": [flight.sender for flight in flights],
        "to": [flight.receiver for flight in flights],
        "sent": _round_times([flight.sent_s for flight in flights], end_s),
        "there": _round_times(there_s, end_s),
        "ended": _round_times(ended_s, end_s),
        "alpha": _round_numbers([flight.alpha for flight in flights], WEIGHT_DIGITS),
    }


def _round_times(seconds: Iterable[float], end_s: float) -> list[float]:
    """Round times to the precision that the animation can display."""
    unit = end_s / FRAMES
    digits = max(0, -int(np.floor(np.log10(unit)))) if unit > 0 else 0
    return [round(float(time_s), digits) for time_s in seconds]


def _round_numbers(values: Iterable[float], digits: int = 4) -> list[float | None]:
    """Round to significant digits. Missing and non-finite values become None."""
    return [
        round_significant(value, digits) if np.isfinite(value) else None for value in pd.Series(values, dtype=float)
    ]


def _by_worker(states: pd.DataFrame, column: str) -> list[list[float | None]] | None:
    """Return one list per probe with one entry per worker, or None if the column was not recorded."""
    if states[column].isna().all():
        return None
    table = states.pivot(index="time_s", columns="worker", values=column)
    return [_round_numbers(row) for _, row in table.iterrows()]


def _encode_activities(intervals: pd.DataFrame, end_s: float) -> dict[str, Any]:
    """Return a worker's activities in chronological order, as start times, end times and one-letter codes."""
    intervals = intervals[intervals["activity"] != "message"].sort_values("start_s")
    return {
        "from": _round_times(intervals["start_s"], end_s),
        "to": _round_times(intervals["end_s"], end_s),
        "what": "".join(CODES[activity] for activity in intervals["activity"]),
    }


def _encode_messages(intervals: pd.DataFrame, nodes: int, end_s: float) -> dict[str, Any]:
    intervals = intervals[(intervals["activity"] == "message") & (intervals["receiver"] < nodes)].sort_values("start_s")
    return {
        "from": intervals["worker"].tolist(),
        "to": [int(receiver) for receiver in intervals["receiver"]],
        "sent": _round_times(intervals["start_s"], end_s),
        "there": _round_times(intervals["end_s"], end_s),
    }


class NodeLayout(NamedTuple):
    """The layout of an arm's nodes.

    Attributes:
        xy: The coordinates of each node, in [−1, 1]. Servers come last.
        links: The pairs of nodes to connect with a line.
    """

    xy: list[tuple[float, float]]
    links: list[tuple[int, int]]


def node_layout(arm: Arm, seed: int, servers: int) -> NodeLayout:
    """Return the layout of an arm's nodes, with the servers in the centre."""
    links = _static_edges(arm, seed)
    laid_out = arm.topology.name in LAID_OUT and links
    xy = _laid_out(arm.workers, links) if laid_out else _circle_positions(arm.workers)
    middle = [(0.0, 0.0)] if servers == 1 else [(0.3 * x, 0.3 * y) for x, y in _circle_positions(servers)]
    sparse = len(links) <= MAX_LINKS_PER_WORKER * arm.workers and arm.topology.name != "complete"
    return NodeLayout(xy + middle, links if sparse else [])


def _circle_positions(count: int) -> list[tuple[float, float]]:
    if count == 1:
        return [(0.0, 0.0)]
    angles = [2 * math.pi * index / count for index in range(count)]
    return [(round(math.sin(angle), 4), round(-math.cos(angle), 4)) for angle in angles]


def _static_edges(arm: Arm, seed: int) -> list[tuple[int, int]]:
    """Return the edges of the arm's graph, or an empty list if it changes over time or is read from a file."""
    if arm.workers == 1 or getattr(arm.topology, "file", None) or not arm.topology.is_static:
        return []
    try:
        with trusting(Trust(imports=False, files=False)):
            graph = arm.topology.build(arm.workers, seed).graph()
    except RunError:  # a random graph that is not connected; the arm has failed
        return []
    return [(int(i), int(j)) for i, j in graph.edges if i != j]


def _laid_out(workers: int, links: list[tuple[int, int]]) -> list[tuple[float, float]]:
    import networkx as nx

    graph = nx.Graph(links)
    graph.add_nodes_from(range(workers))
    positions = nx.kamada_kawai_layout(graph)
    xy = np.array([positions[worker] for worker in range(workers)])
    xy -= (xy.max(axis=0) + xy.min(axis=0)) / 2
    return [(round(float(x), 4), round(float(y), 4)) for x, y in xy / np.abs(xy).max()]
