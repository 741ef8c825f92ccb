"""The colour, dash pattern and marker of each arm, consistent across all figures."""

from __future__ import annotations

from typing import Any

from matplotlib.colors import to_rgb

from ...tables.run_data import RunData
from ...tables.sweep_data import SweepData
from ..style import points

COLOURS = ("#0173b2", "#de8f05", "#029e73", "#d55e00", "#cc78bc", "#ca9161", "#fbafe4", "#949494")
"""seaborn's `colorblind` palette."""

PALETTE_SIZE = len(COLOURS)
"""The number of distinct colours. With more arms, the colours repeat with the next dash pattern."""

DASHES = ("", (4, 1.5), (1, 1), (6, 1.5, 1, 1.5), (9, 2))

MARKERS = ("o", "s", "^", "D", "v", "P", "<", ">")

SECOND_RUN = (3, 1.2)
"""The dash pattern of the second run in a comparison of two runs."""

DARKER = 0.6
"""The brightness of the second run's colours relative to the first, so that overlapping lines stay visible."""


def _palette_positions(results: RunData | SweepData) -> dict[str, tuple[int, int]]:
    """Return for each arm the number of completed cycles through the palette and the index of its colour."""
    names = list(dict.fromkeys(origin.arm for origin in results.origins.values()))
    return {arm: divmod(names.index(origin.arm), PALETTE_SIZE) for arm, origin in results.origins.items()}


def arm_colours(results: RunData | SweepData) -> dict[str, tuple[float, ...]]:
    """Return the colour of each arm.

    In a comparison of two runs, arms with the same name share a hue, which is darker in the second run.
    """
    hues = [to_rgb(colour) for colour in COLOURS]
    origins = results.origins
    return {
        arm: tuple(part * DARKER ** origins[arm].place for part in hues[index])
        for arm, (_, index) in _palette_positions(results).items()
    }


def arm_dashes(results: RunData | SweepData) -> dict[str, Any]:
    """Return the dash pattern of each arm.

    In a comparison of two runs, the arms of the second run are dashed. In a single run with more arms than colours,
    arms that share a colour have different patterns.
    """
    if any(origin.place for origin in results.origins.values()):
        return {arm: ("", SECOND_RUN)[origin.place] for arm, origin in results.origins.items()}
    return {arm: DASHES[cycle % len(DASHES)] for arm, (cycle, _) in _palette_positions(results).items()}


def arm_markers(results: RunData | SweepData) -> dict[str, str]:
    """Return the marker of each arm. Marker and dash pattern together identify an arm without colour."""
    return {arm: MARKERS[(cycle + index) % len(MARKERS)] for arm, (cycle, index) in _palette_positions(results).items()}


def arm_look(results: RunData | SweepData, arm: str) -> dict[str, Any]:
    """Return the line style of an arm as keyword arguments for `Axes.plot`."""
    return {
        "color": arm_colours(results)[arm],
        "dashes": arm_dashes(results)[arm] or (None, None),
        "marker": arm_markers(results)[arm],
        "markersize": points(9),
    }
