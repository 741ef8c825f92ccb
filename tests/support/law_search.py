"""Search generated scenarios for violations of the laws.

    make laws FIRST=0 COUNT=1000     or  python tests/laws.py --first 0 --count 1000 --law prefix
    python tests/laws.py --file scenario.yaml      applies the laws to a scenario that was printed

A scenario depends only on its seed. A violation is printed with the smallest scenario that breaks the law in the same
way, and the exit status is then 1.
"""

from __future__ import annotations

import argparse
import functools
import hashlib
import json
import logging
import os
import traceback
from collections import Counter, defaultdict
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from pathlib import Path
from typing import NamedTuple

import numpy as np
import yaml

import gossim
from gossim.base.files import yaml12
from support.drawn_scenarios import QUADRATIC, STEP_S, changed, drawn, is_valid
from support.fuzz import Hang, within_limits
from support.laws import LAWS, RARELY, DoesNotApply, Violation

HOLDS = "holds"
BROKEN = "broken"
REFUSED = "a variant is refused"

LONGEST_S = 300
"""A law that takes more processor time than this hangs. A job that restarts thousands of times takes a minute."""

SEEDS_OF_A_RELEASE = 400


class Outcome(NamedTuple):
    """Whether a law holds, is broken, or why it does not apply. A violation has a kind, and details."""

    verdict: str
    kind: str = ""
    details: str = ""


def seeds_of(version):
    """Return the seeds that the check of a release searches."""
    first = int.from_bytes(hashlib.sha256(version.encode()).digest()) % 10**6 * 1000
    return range(first, first + SEEDS_OF_A_RELEASE)


def scenario_of(seed):
    return drawn(np.random.default_rng(seed))


def outcome_of(law, data):
    try:
        with within_limits(LONGEST_S):
            LAWS[law](data, np.random.default_rng(data["seed"]))
    except DoesNotApply as reason:
        return Outcome(str(reason))
    except gossim.InputError:
        return Outcome(REFUSED)
    except Violation as violation:
        kind, *numbers = violation.args
        return Outcome(BROKEN, kind, " ".join(map(str, numbers)))
    except (Exception, Hang) as error:
        return Outcome(BROKEN, type(error).__name__, traceback.format_exc(-3))
    return Outcome(HOLDS)


def report(law, data, outcome):
    """Return the smallest scenario that breaks a law in the same way, as YAML, with the violation in a comment."""
    data, outcome = _shrunken(law, data, outcome)
    comment = f"{law}: {outcome.kind}: {outcome.details}".strip().replace("\n", "\n# ")
    unaliased = json.loads(json.dumps(data))
    return f"# {comment}\n" + yaml.safe_dump(unaliased, default_flow_style=True, width=120, sort_keys=False)


def _shrunken(law, data, outcome):
    if outcome.kind == Hang.__name__:  # each try would take as long
        return data, outcome

    place = 0
    while place < len(candidates := _simpler(data)):
        candidate = candidates[place]
        again = outcome_of(law, candidate) if candidate != data and is_valid(candidate) else None
        if again and again.kind == outcome.kind:
            data, outcome = candidate, again
        else:
            place += 1
    return data, outcome


def _simpler(data):
    plainer = {"problem": QUADRATIC}, {"compute.time_s": STEP_S}, {"workers": 2}
    return [*(changed(data, change) for change in plainer), *_without_one_part(data)]


_KEPT = {"seed", "probe", "dtype", "name", "compute", "network", "problem", "replay", "column", "worker"}
_WHOLE = {"probe", "problem", "groups", "regions", "replay", "file", "matrix", "learning_rate"}


def _without_one_part(data):
    """Yield a part of a scenario without one key or item, outer ones first."""
    if isinstance(data, dict):
        for key in data:
            if key not in _KEPT:
                yield {other: value for other, value in data.items() if other != key}
        for key in data:
            if key not in _WHOLE:
                yield from (data | {key: value} for value in _without_one_part(data[key]))

    elif isinstance(data, list):
        for place in range(len(data)):
            yield [*data[:place], *data[place + 1 :]]
        for place, item in enumerate(data):
            yield from ([*data[:place], value, *data[place + 1 :]] for value in _without_one_part(item))


def check_seed(seed, laws=tuple(LAWS)):
    """Return the verdict of each law on the scenario of a seed, and the reports of its violations."""
    data = scenario_of(seed)
    laws = [law for law in laws if law not in RARELY or seed % 10 == 0 or len(laws) == 1]
    outcomes = {}
    for law in laws:
        outcomes[law] = outcome_of(law, data)
        if outcomes[law].kind == Hang.__name__:  # every other law would hang as long
            break
    verdicts = {law: outcome.verdict for law, outcome in outcomes.items()}
    return verdicts, [report(law, data, outcome) for law, outcome in outcomes.items() if outcome.verdict == BROKEN]


def search(seeds, laws, jobs):
    """Print the violations among some seeds, and to how many each law has applied. Returns whether all laws hold."""
    counts = defaultdict(Counter)
    with ProcessPoolExecutor(jobs, get_context("spawn"), logging.disable, (logging.WARNING,)) as pool:
        checked = pool.map(functools.partial(check_seed, laws=laws), seeds)
        for seed, (verdicts, reports) in zip(seeds, checked, strict=True):
            for law, verdict in verdicts.items():
                counts[law][verdict] += 1
            for text in reports:
                print(f"# seed {seed}\n{text}", flush=True)

    for law, verdicts in counts.items():
        print(f"{law}: " + "; ".join(f"{verdict}: {count}" for verdict, count in verdicts.most_common()))
    return not any(verdicts[BROKEN] for verdicts in counts.values())


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--count", type=int, default=100)
    parser.add_argument("--law", choices=LAWS, action="append")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    parser.add_argument("--file", type=Path)
    arguments = parser.parse_args()
    laws = tuple(arguments.law or LAWS)

    if arguments.file is None:
        seeds = range(arguments.first, arguments.first + arguments.count)
        return 0 if search(seeds, laws, arguments.jobs) else 1

    data = yaml12.read(arguments.file.read_text())
    outcomes = {law: outcome_of(law, data) for law in laws}
    for law, outcome in outcomes.items():
        print(f"{law}:", *outcome)
    return int(any(outcome.verdict == BROKEN for outcome in outcomes.values()))
