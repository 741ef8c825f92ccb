"""The colour, dash pattern and marker of each arm, consistent across all figures."""

from __future__ import annotations

import colorsys
import itertools
from collections.abc import Iterable, Iterator
from typing import Any

import numpy as np
from matplotlib import colormaps
from matplotlib.colors import to_rgb

from ...analysis.measures.records import SweepData
from ...scenario.arm import Arm
from ...scenario.sources import reject_as_results
from ...scenario.variant_names import varied_values
from ...tables.run_data import RunData
from ...timing.settings.probe_grid import GOLDEN
from ..style import points

Colour = tuple[float, ...]

PALETTE = {
    "amber": "#e6a000",
    "violet": "#7a52c7",
    "green": "#029e73",
    "wine": "#a3245c",
    "pink": "#e58ac8",
    "brown": "#8c5a3c",
    "sky": "#56b4e9",
    "grey": "#949494",
    "olive": "#8f9a1b",
    "tan": "#d1ab80",
    "lavender": "#b3a7ee",
    "teal": "#1c6e73",
    "mint": "#7fd6a4",
    "vermilion": "#d9480f",
    "blue": "#0173b2",
}
"""The colours, in the order in which arms without a usual colour get them. All show on white and on black.

Those that a projector makes hard to distinguish from an earlier or a usual one come late.
"""

ONE_WORKER = "sgd on one worker"

USUAL_COLOURS = {
    "gosgd_push": "blue",
    "gosgd_pull": "violet",
    "allreduce": "vermilion",
    "dpsgd": "green",
    "adpsgd": "amber",
    "local_sgd": "pink",
    "diloco": "teal",
    "sgd": "grey",
    ONE_WORKER: "brown",
}
"""The colours of the algorithms that are compared most often."""

DASHES = ("", (4, 1.5), (1, 1), (6, 1.5, 1, 1.5), (9, 2))

MARKERS = ("o", "s", "^", "D", "v", "P", "<", ">")

SECOND_RUN = (3, 1.2)
"""The dash pattern of the second run in a comparison of two runs."""

DARKER = 0.6
"""The brightness of the second run's colours relative to the first, so that overlapping lines stay visible."""

SHADES = (0.7, 0.25)
"""The lightness of the first and the last variant of an arm."""


def arm_colours(results: RunData | SweepData) -> dict[str, Colour]:
    """Return the colour that each arm has in gossim's figures.

    No two arms of a run share a colour. Common algorithms, such as `allreduce` and `gosgd_push`, have the same colour
    in every run. If several arms use the same algorithm, the arm that is named after the algorithm gets its colour. If
    no arm has that name, the first arm gets the colour. In a comparison of two runs, arms with the same name share a
    hue, and the second run is darker. With `vary`, the variants of an arm also share a hue, and go from light to dark.
    Values without an order, such as topologies, get different hues instead.

    Args:
        results: The results of a run or a sweep.

    Returns:
        Red, green and blue between 0 and 1, by the name of the arm.
    """
    reject_as_results(results)
    origins = results.origins
    families = _families(results)
    arms = {family: results.whole_scenario.arms[names[0]] for family, names in families.items()}
    hues = _usual_hues(arms)
    taken = set(hues.values())
    free = (hue for hue in _all_hues() if hue not in taken)
    hues |= {name: next(free) for name in arms if name not in hues}

    colours: dict[str, Colour] = {}
    for family, names in families.items():
        if results.whole_scenario.variants and len(names) > 1:
            colours |= dict(zip(names, _shades(hues[family], len(names)), strict=True))
        else:
            for name in names:
                brightness = DARKER ** origins[name].run_index
                colours[name] = tuple(channel * brightness for channel in hues[family])
    return {name: colours[name] for name in origins}


def _families(results: RunData | SweepData) -> dict[str, list[str]]:
    """Group the arms that share a hue and a marker: one arm's variants with varied numbers, or its two runs."""
    variants = results.whole_scenario.variants
    unordered = _unordered_keys(results)
    families: dict[str, list[str]] = {}
    for name, origin in results.origins.items():
        family = origin.arm
        if variants:
            choices = [f"[{index}]" for key, index in variants[name].indices.items() if key in unordered]
            family = variants[name].arm + "".join(choices)
        families.setdefault(family, []).append(name)
    return families


def _unordered_keys(results: RunData | SweepData) -> list[str]:
    edits = results.whole_scenario.edits
    return [key for key in edits.grid if not have_order(edits.values(key))]


def have_order(values: Iterable[Any]) -> bool:
    """Return whether the values of a key are numbers. Null, as for an unlimited bandwidth, may be among them."""
    return all(value is None or type(value) in (int, float) for value in values)


def _shades(colour: Colour, count: int) -> list[Colour]:
    hue, _, saturation = colorsys.rgb_to_hls(*colour)
    return [colorsys.hls_to_rgb(hue, light, min(saturation, 0.8)) for light in np.linspace(*SHADES, count).tolist()]


def _usual_hues(arms: dict[str, Arm]) -> dict[str, Colour]:
    """Return the usual colour of each algorithm that has one, by the name of the arm that gets it."""
    owners: dict[str, str] = {}
    for name, arm in arms.items():
        algorithm = arm.algorithm.name
        kind = ONE_WORKER if algorithm == "sgd" and arm.workers == 1 else algorithm
        if kind not in owners or name == algorithm:
            owners[kind] = name
    return {name: to_rgb(PALETTE[USUAL_COLOURS[kind]]) for kind, name in owners.items() if kind in USUAL_COLOURS}


def _all_hues() -> Iterator[Colour]:
    """Yield the palette, and then any number of further colours."""
    yield from map(to_rgb, PALETTE.values())
    for index in itertools.count():
        lightness = 0.6 if index % 2 else 0.4
        yield colorsys.hls_to_rgb(index * GOLDEN % 1, lightness, 0.7)


def _positions(results: RunData | SweepData) -> dict[str, tuple[int, int]]:
    """Return for each arm the number of completed cycles through the markers, and its index in the cycle."""
    families = enumerate(_families(results).values())
    return {arm: divmod(number, len(MARKERS)) for number, arms in families for arm in arms}


def arm_dashes(results: RunData | SweepData) -> dict[str, Any]:
    """Return the dash pattern of each arm.

    In a comparison of two runs, the arms of the second run are dashed. In a single run with more arms than markers,
    arms that share a marker have different patterns. So do the variants of an arm.
    """
    if any(origin.run_index for origin in results.origins.values()):
        return {arm: SECOND_RUN if origin.run_index else "" for arm, origin in results.origins.items()}

    index_in_family = {arm: index for arms in _families(results).values() for index, arm in enumerate(arms)}
    positions = _positions(results)
    return {arm: DASHES[(cycle + index_in_family[arm]) % len(DASHES)] for arm, (cycle, _) in positions.items()}


def arm_markers(results: RunData | SweepData) -> dict[str, str]:
    """Return the marker of each arm. Marker and dash pattern together identify an arm without colour."""
    return {arm: MARKERS[(cycle + index) % len(MARKERS)] for arm, (cycle, index) in _positions(results).items()}


def arm_zorder(results: RunData | SweepData, arm: str) -> float:
    """Return a z-order that puts earlier arms on top. All lie above the grid (1.5), and none above other lines (2)."""
    arms = list(results.origins)
    return 2 - 0.5 * arms.index(arm) / len(arms)


def arm_style(results: RunData | SweepData, arm: str) -> dict[str, Any]:
    """Return the line style of an arm as keyword arguments for `Axes.plot`."""
    return {
        "color": arm_colours(results)[arm],
        "dashes": arm_dashes(results)[arm] or (None, None),
        "marker": arm_markers(results)[arm],
        "markersize": points(9),
        "zorder": arm_zorder(results, arm),
    }


def value_styles(count: int, are_ordered: bool) -> list[dict[str, Any]]:
    """Return the colour and the marker of the line for each of several values of a key."""
    if are_ordered:
        colours = list(colormaps["viridis_r"](np.linspace(0, 1, count + 2)[1:-1]))
    else:
        colours = list(itertools.islice(_all_hues(), count))
    pairs = zip(colours, itertools.cycle("osDPXph"), strict=False)
    return [{"color": tuple(colour[:3]), "marker": marker, "markersize": points(10)} for colour, marker in pairs]


def value_style(results: RunData, arm: str) -> dict[str, Any]:
    """Return a line style that is the same for all variants with the same varied values."""
    values = {name: varied_values(results.scenario, name) for name in results.whole_scenario.variants}
    if not values[arm]:
        return arm_style(results, arm) | {"color": (0.3, 0.3, 0.3)}

    distinct = list(dict.fromkeys(filter(None, values.values())))
    styles = value_styles(len(distinct), are_ordered=not _unordered_keys(results))
    return styles[distinct.index(values[arm])]
