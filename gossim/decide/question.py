"""What people have measured of their cluster, as the sections of a scenario."""

from __future__ import annotations

import os
import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import numpy as np
import yaml

from ..cluster.calibration import fit, network_section, predicted_times
from ..cluster.collectives import RingCollective
from ..cluster.places import Places
from ..errors import InputError
from ..files import yaml12
from ..readers.header import fold_name
from ..readers.kineto import read_kineto
from ..readers.machine_times import read_machine_times
from ..readers.matrix import read_matrix
from ..readers.message_times import read_times
from ..readers.numerals import number_or_nan
from ..readers.profiler_steps import by_rank
from ..scenario.overrides import get_path, set_path
from ..schema.violations import violations

BATCH_SIZE, VALIDATION, LISTED = 32, 0.2, 32

WARM_UP, OUTLIER, FIRST, UNLIKE = 3, 10, 100, 0.1
"""Of the first 3 steps, those of 10 times the median are warm-up. The first 100 may be a tenth off the log's mean."""


@dataclass
class Question:
    """The `sections` of a scenario without arms, and what was `assumed` to get them."""

    sections: dict[str, Any]
    assumed: list[str] = field(default_factory=list)
    machines: list[str] = field(default_factory=list)
    reduction_s_per_byte: float = 0.0

    def set(self, key: str, value: Any) -> None:
        """Set a dotted key, unless the value is None."""
        if value is not None:
            set_path(self.sections, key, value, "advise")

    def set_links(self, key: str, text: str | None) -> None:
        """Set latency or bandwidth to a value, or to the matrix in a file."""
        is_file = text and (os.path.isfile(text) or text.lower().endswith((".csv", ".tsv", ".txt")))
        self.set(f"network.{key}", {"matrix": text} if is_file else parsed(text))

    def set_problem(self, model: str | None, data: str | None) -> None:
        """Set model and data, each from a name or from its section in YAML; data also from a file."""
        for key, value in (("model", parsed(model)), ("data", parsed(data))):
            if isinstance(value, str):
                kind = {".npz": "npz", ".csv": "csv", ".txt": "text"}.get(Path(value).suffix.lower())
                value = {"name": kind, "file": value} if kind else {"name": value}
            self.set(f"problem.{key}", value)

    def calibrate(self, file: Path) -> None:
        """Fit the network to the file of `gossim.measure`."""
        times, notes = read_times(str(file))
        fitted = fit(times, file=str(file))
        for key, value in network_section(fitted).items():
            self.set(f"network.{key}", value)
        self.reduction_s_per_byte = fitted.reduction_s_per_byte or 0.0
        off = abs(predicted_times(fitted, list(times), RingCollective()) / [*times.values()] - 1).max()
        self.assumed += [*notes, f"All links are like those in {file}, which the fit misses by up to {off:.0%}."]

    def read_steps(self, files: list[Path]) -> str:
        """Take the workers from a table of step times, or traces of torch's profiler. Returns a table to replay."""
        times, hosts, notes = (
            (self._profiled(files), {}, []) if ".json" in files[0].suffixes else read_machine_times(files)
        )
        self.assumed += notes
        times = self._typical(times)
        names = self.machines = list(times)
        if len({re.sub(r"\d+", "", name) for name in names}) == 1:  # they differ only in numbers
            names.sort(key=lambda name: [*map(int, re.findall(r"\d+", name))])
        self._sort_by_place(names)
        if labels := matrix_machines(self.sections):
            self._sort_by_label(names, hosts, labels, files[0])
        listed = (
            f"{n}{f' ({name})' * (name != str(n))}: {np.mean(times[name]):.3g} s"
            for n, name in enumerate(names[:LISTED])
        )
        self.assumed.append(
            f"The step times repeat, and hold no communication. Their means by worker: {', '.join(listed)}."
        )
        self.sections.setdefault("workers", len(names))
        return "rank,seconds\n" + "".join(f"{n},{time!r}\n" for n, name in enumerate(names) for time in times[name])

    def _typical(self, logs: dict[str, list[float]]) -> dict[str, list[float]]:
        """Return logs whose beginning is like the whole, because a short run replays no more of them."""
        slow = [
            n for own in logs.values() for n, time in enumerate(own[:WARM_UP], 1) if time > OUTLIER * np.median(own)
        ]
        if slow and min(map(len, logs.values())) > WARM_UP:
            self.assumed.append(
                f"Steps up to number {max(slow)} are left out as warm-up: one took over {OUTLIER} times the median."
            )
            logs = {name: own[max(slow) :] for name, own in logs.items()}
        if all(abs(np.mean(own[:FIRST]) / np.mean(own) - 1) <= UNLIKE for own in logs.values()):
            return logs
        self.assumed.append(
            "The log's beginning is unlike the rest, so its steps are mixed evenly: slow phases become "
            "single slow steps."
        )
        golden = (5**0.5 - 1) / 2
        return {
            name: np.take(own, (np.arange(len(own)) * golden % 1).argsort().argsort()).tolist()
            for name, own in logs.items()
        }

    def _sort_by_place(self, names: list[str]) -> None:
        """Give the machines to the places in their written order, and number them as `Places` does."""
        places, order = get_path(self.sections, "network.places"), list(Places.model_fields)
        if isinstance(places, dict) and not violations(Places, places) and sum(places.values()) == len(names):
            where = dict(zip(names, [place for place, count in places.items() for _ in range(int(count))], strict=True))
            names.sort(key=lambda name: order.index(where[name]))
            self.assumed.append(
                f"Machines by place: {', '.join(f'{name} in {where[name]}' for name in names[:LISTED])}."
            )

    def _profiled(self, files: list[Path]) -> dict[str, list[float]]:
        profiles = by_rank([read_kineto(str(file)) for file in files])
        self.assumed += [warning for profile in profiles for warning in profile.warnings]
        if len(profiles) < (ranks := max(profile.world_size or 0 for profile in profiles)):
            self.assumed.append(f"Only the {len(profiles)} of {ranks} ranks with a trace take part.")
        return {str(profile.rank): [step.seconds for step in profile.steps] for profile in profiles}

    def _sort_by_label(self, names: list[str], hosts: dict[str, str], labels: list[str], file: Path) -> None:
        """Put the machines into the order of the matrices: by their names, their hosts, or the numbers in both."""
        known = [hosts.get(name) or name for name in names]
        are_words = np.isnan([number_or_nan(known[0]), number_or_nan(labels[0])]).all()
        for form in [fold_name] if are_words else [fold_name, _digits]:
            order = [*map(form, labels)]
            for own in (dict(zip(names, map(form, each), strict=True)) for each in (names, known)):
                if sorted({*own.values()}) == sorted(order) and len(names) == len(order):
                    return names.sort(key={name: order.index(own[name]) for name in names}.__getitem__)
        if are_words:
            shown = (name if host in name else f"{name} on {host}" for name, host in zip(names, known, strict=True))
            raise InputError(f"{file}: has the machines {', '.join(shown)}, and the matrix {', '.join(labels)}")
        pairs = (f"{name} is {label}" for name, label in zip(names[:LISTED], labels, strict=False))
        self.assumed.append(f"Log and matrix have other names, and are matched by position: {', '.join(pairs)}.")

    def complete(self) -> None:
        """Fill in what may be left out, and say so. Raises InputError, with everything else that is missing."""
        sections, places = self.sections, get_path(self.sections, "network.places")
        if isinstance(places, dict) and all(type(count) is int for count in places.values()):
            sections.setdefault("workers", sum(places.values()))
        network = sections.get("network") or {}
        if not isinstance(network, dict):
            raise InputError(f"network = {network}: must be a mapping of keys to values")
        needs = {
            "the step times: a file, or --step-time 120ms with --workers 6": sections.get("workers")
            and get_path(sections, "compute.time_s"),
            "the latency: --latency 1ms or a file with a matrix, --network FILE, or --places": places
            or "latency_s" in network,
            "the bandwidth: --bandwidth 1Gbit/s or a file with a matrix": places or "bandwidth_bytes_per_s" in network,
            "what is trained: --model with --data, or only --model-size 500MB": get_path(sections, "problem.model")
            or "message_bytes" in network,
        }
        if missing := [need for need, has in needs.items() if not has]:
            raise InputError("\n  ".join(["advise needs", *missing]))
        if isinstance(problem := sections.get("problem"), dict) and "model" not in problem:
            raise InputError("--batch-size and --data are for training, and need --model; sizes alone need neither")
        network.setdefault("sharing", "fair")
        if sections.setdefault("problem", "none") not in ("none", None):
            sections["optimizer"] = {"learning_rate": 0.1, **sections.get("optimizer", {})}
        if get_path(sections, "problem.data"):
            self._assume("problem.batch_size", BATCH_SIZE, f"A step has {BATCH_SIZE} samples on each worker.")
            self._assume(
                "problem.data.validation", VALIDATION, "A fifth of the training samples is held out for tuning."
            )
            self._assume("problem.data.partition", "iid", "Every worker can read all data.")
        if type(sections["workers"]) is int and sections["workers"] <= LISTED:  # so that one machine has a key
            sections["compute"].setdefault(
                "stragglers", [{"workers": [n], "factor": 1} for n in range(sections["workers"])]
            )

    def _assume(self, key: str, value: Any, sentence: str) -> None:
        if get_path(self.sections, key) is None:
            self.set(key, value)
            self.assumed.append(sentence)


def matrix_machines(sections: dict[str, Any]) -> list[str]:
    """Return the labels of the network's matrices, in the order of the workers; empty if there are none."""
    for key, unit in (("latency_s", "s"), ("bandwidth_bytes_per_s", "B/s")):
        if file := get_path(sections, f"network.{key}.matrix"):
            matrix = read_matrix(file, unit, get_path(sections, f"network.{key}.unit")).content
            if matrix.machines:
                return list(matrix.machines)
    return []


def _digits(name: str) -> str:
    return " ".join(str(int(number)) for number in re.findall(r"\d+", name))


def parsed(text: str | None) -> Any:
    """Return the value of an option, which is YAML."""
    try:
        return None if text is None else yaml12.read(text)
    except yaml.YAMLError:
        raise InputError(f"{text}: is not valid YAML") from None
