"""The links within and between the places of a request: those that the user states, and those that are assumed."""

from __future__ import annotations

import re
from collections.abc import Mapping
from itertools import combinations
from typing import Any

from ....base.errors import InputError, did_you_mean
from ....base.formatting import readable_time, with_prefix
from ....base.validation.violations import violations
from ....cluster.network.pair_rates import PlaceBandwidth
from ....cluster.network.places import PlaceLatency, Places
from ....readers.hints import HintStyle
from ....scenario.overrides import ScenarioDict, get_path
from .options import parsed
from .request import AdviceRequest

KEYS = {
    "latency": {"within": "within_s", "between": "between_s"},
    "bandwidth": {"within": "within", "between": "between", "uplink": "uplink"},
}
"""For each option, the keys of the network's section by their names in the option."""

PATHS = {"latency": "network.latency_s", "bandwidth": "network.bandwidth_bytes_per_s"}

EXAMPLES = {"latency": "within=5us,between=40ms", "bandwidth": "within=400Gbit/s,between=10Gbit/s"}


def is_by_place(value: Any) -> bool:
    """Return whether the value of an option has the form `within=…,between=…`."""
    return isinstance(value, str) and bool(re.match(r"\s*\w+\s*=", value))


def links_by_place(option: str, text: str, format_hint: HintStyle) -> ScenarioDict:
    """Parse `within=…,between=…` as the section of a latency or a bandwidth, still without its regions."""
    keys = KEYS[option]
    where = f"{format_hint.name(option)} {text}"
    example = format_hint(option, EXAMPLES[option])

    section = {}
    for entry in text.split(","):
        name, _, raw = (part.strip() for part in entry.partition("="))
        if name not in keys:
            raise InputError(f"{where}: {name!r} must be one of {', '.join(keys)}{did_you_mean(name, keys)}")
        if keys[name] in section:
            raise InputError(f"{where}: {name} is given twice")
        value = parsed(raw)
        if not isinstance(value, str) and value != 0:
            raise InputError(f"{where}: {name} needs a value with a unit, as in {example}")
        section[keys[name]] = value
    return section


def complete_places(request: AdviceRequest, format_hint: HintStyle) -> None:
    """Give links that are stated by place their regions and missing values, and record each published value in use."""
    network = request.sections.get("network")
    if not isinstance(network, dict):
        return

    places = _places_of(request.sections)
    for option, path in PATHS.items():
        section = network.get(path.removeprefix("network."), {})
        if not isinstance(section, dict) or "regions" in section:
            continue

        is_stated = any(key in section for key in KEYS[option].values())
        if is_stated and not network.get("places"):
            hint = format_hint("places", "us=4,europe=4")
            raise InputError(f"{format_hint.name(option)}: within and between need the places, as in {hint}")
        is_published = {*section} <= {"up", "down"}
        if places is None or not (is_stated or is_published):
            continue

        published = _published(option, places)
        missing = {name: values for name, values in published.items() if KEYS[option][name] not in section}
        _note_published(request, option, missing, format_hint)
        if is_stated:
            request.set(path, _with_regions(option, section, missing, places, format_hint))
            _note_unshared_bandwidth(request, option, section, places)


def follow_places(before: ScenarioDict, changed: ScenarioDict) -> None:
    """Update the regions of the links in `changed` that were the places of `before`."""
    old = _places_of(before)
    new = _places_of(changed)
    if old is None or new is None:
        return
    for path in PATHS.values():
        section = get_path(changed, path)
        if isinstance(section, dict) and section.get("regions") == _regions(old):
            section["regions"] = _regions(new)


def _places_of(sections: ScenarioDict) -> Places | None:
    """Return the places, or None if there are none or validation will reject them."""
    counts = get_path(sections, "network.places")
    if not isinstance(counts, Mapping) or violations(Places, counts):
        return None
    places = Places.model_validate(counts)
    return places if places.workers else None


def _regions(places: Places) -> list[list[int]]:
    regions: dict[int, list[int]] = {}
    for worker in range(places.workers):
        regions.setdefault(places.of(worker), []).append(worker)
    return list(regions.values())


def _published(option: str, places: Places) -> dict[str, list[float]]:
    """Return the distinct published values of the links that exist `within` and `between` these places."""
    regions = _regions(places)
    pairs = {
        "within": [(region[0], region[1]) for region in regions if len(region) > 1],
        "between": [(one[0], other[0]) for one, other in combinations(regions, 2)],
    }

    def value(sender: int, receiver: int) -> float:
        if option == "latency":
            return PlaceLatency(places=places).between(sender, receiver, 0)
        return PlaceBandwidth(places=places).between(sender, receiver)

    return {name: sorted({value(*pair) for pair in links}) for name, links in pairs.items() if links}


def _with_regions(
    option: str, section: ScenarioDict, missing: dict[str, list[float]], places: Places, format_hint: HintStyle
) -> ScenarioDict:
    keys = KEYS[option]
    if len(missing.get("between", ())) > 1:
        raise InputError(
            f"{format_hint.name(option)}: with more than two places, between is needed too, as in "
            f"{format_hint(option, EXAMPLES[option])}; a matrix sets each link"
        )

    filled = section | {keys[name]: values[0] for name, values in missing.items()}
    filled.setdefault(keys["within"], filled.get(keys["between"]))  # no such link exists, but the key is required
    filled.setdefault(keys["between"], filled[keys["within"]])
    return {"regions": _regions(places), **filled}


def _note_published(
    request: AdviceRequest, option: str, missing: dict[str, list[float]], format_hint: HintStyle
) -> None:
    """Warn of the published values in use. They become the premise of the advice; bandwidths replace latencies."""
    if not missing:
        return

    where = {"within": "within a place", "between": "between places"}
    parts = []
    for name, values in missing.items():
        ends = dict.fromkeys(_readable(option, value) for value in (values[0], values[-1]))
        parts.append(f"{' to '.join(ends)} {where[name]}")
    assumed = " and ".join(parts)

    request.understood.general_warnings.append(
        f"the {option} is assumed to be {assumed}, as measured in Google Cloud in 2023; state yours, as "
        f"in {format_hint(option, EXAMPLES[option])}"
    )
    request.premise = f"links of {assumed}" if option == "bandwidth" else f"a latency of {assumed}"


def _note_unshared_bandwidth(request: AdviceRequest, option: str, section: ScenarioDict, places: Places) -> None:
    """Add a caveat if several pairs of workers each get the whole bandwidth between two places."""
    regions = _regions(places)
    has_parallel_links = len(regions) > 1 and max(map(len, regions)) > 1
    if option == "bandwidth" and "between" in section and "uplink" not in section and has_parallel_links:
        request.assumed.append(
            "Every pair of workers in different places has the whole bandwidth `between`. If a place shares one "
            "connection, steps take longer: add uplink=RATE to the bandwidth."
        )


def _readable(option: str, value: float) -> str:
    return readable_time(value) if option == "latency" else with_prefix(8 * value, "bit/s")
