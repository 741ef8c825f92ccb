"""Tests random scenarios. Valid ones must give the same numbers in every way of computing them, and invalid ones must
be refused with a clear error.

    make fuzz MINUTES=10            or  python tests/fuzz.py --minutes 10 --jobs 2 --seed 7
    python tests/fuzz.py --case mutated:7:1234      runs one case again, with all of its output

A case depends only on (kind, seed, number). If a case fails, it is printed with its scenario, and the exit status is 1.
"""

from __future__ import annotations

import argparse
import contextlib
import copy
import io
import os
import re
import shutil
import signal
import sys
import tempfile
import time
import traceback
import warnings
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import yaml

from support.commands import ROOT
from support.drawn_parts import runnable, with_files
from support.drawn_scenarios import drawn, pick

KINDS = ("valid", "mutated", "routes")
CASES_AT_ONCE = 20
BATCHES_A_PROCESS = 20
SHOWN_EVERY_S = 60

LONGEST_S: dict[str, float] = {"valid": 300, "mutated": 60, "routes": 300}
"""A case that works longer hangs. A valid one is run about ten times, in different ways."""

LONGEST_WAIT_S = 1200
"""So does a case that has not ended after this time, on a machine that others use."""


class Outcome(NamedTuple):
    """How a case ended, and what is wrong, if anything is."""

    how: str
    fault: str | None = None


class Hang(BaseException):
    """A case takes too long. This is not an Exception, so that gossim does not catch it."""


# What a case consists of.


ODD: tuple[Any, ...] = (
    None, True, False, 0, 1, -1, 2, 10, 1.5, -0.0, 1e-12, 1e-300, 1e300, 10**9, 2**62, 2**63, 10**40, float("nan"),
    "", " ", "1", "1e3", "none", "null", "trace", "é", "\x00", "\ud800", "a\nb", "x" * 300, "json:loads", "os:system",
    "../..", "/dev/null", "=1+1", "[", "<script>", [], [[]], [None], [0], [0, 0], [-1], [10**9], {}, {"name": "ring"},
    {"name": "sgd"}, {"distribution": "norm"}, {"distribution": "expon", "scale": 0}, {"file": "nowhere.csv"},
    {"name": None}, {"up": 1}, {1: 2},
)  # fmt: skip
"""Values that a key may not be made for."""


def mutated(random: np.random.Generator) -> bytes:
    """Return the text of a scenario with a random change, which may make it invalid."""
    from gossim.base.files import yaml12

    if random.random() < 0.5:
        data = yaml12.read(pick(random, sorted((ROOT / "scenarios").glob("*.yaml"))).read_text())
    else:
        data = with_files(drawn(random))
    if random.random() < 0.8:
        for _ in range(pick(random, (1, 1, 1, 2, 3))):
            data = _changed(random, data)
        return yaml.safe_dump(data, sort_keys=False, allow_unicode=True).encode("utf-8", "surrogatepass")
    text = bytearray(yaml.safe_dump(data, sort_keys=False).encode())
    for _ in range(int(random.integers(1, 4))):
        place = int(random.integers(len(text))) if text else 0
        action = pick(random, ("drop", "insert", "cut", "double"))
        if action == "drop":
            del text[place : place + int(random.integers(1, 9))]
        elif action == "insert":
            text[place:place] = pick(
                random, (b"\t", b"  ", b"\x00", b"\xff", b"&a ", b"*a", b"- ", b": ", b"[", b"{", b"|")
            )
        elif action == "cut":
            del text[place:]
        else:
            text[place:place] = text[place : place + 40]
    return bytes(text)


def _changed(random: np.random.Generator, data: Any) -> Any:
    """Return `data` with one random change."""
    places = list(_places(data))
    way = pick(random, places)
    action = pick(random, ("replace", "replace", "replace", "delete", "rename", "add", "wrap", "scale", "move"))
    if not way:
        return copy.deepcopy(pick(random, ODD)) if random.random() < 0.2 else data
    *above, last = way
    here = data
    for key in above:
        here = here[key]
    value = here[last]
    if action == "delete":
        del here[last]
    elif action == "rename" and isinstance(here, dict) and isinstance(last, str):
        here[last + pick(random, ("s", "_s", "x", " "))] = here.pop(last)
    elif action == "add" and isinstance(value, dict):
        value[pick(random, ("name", "workers", "fraction", "timeout_s", "nonsense", 7, None))] = copy.deepcopy(
            pick(random, ODD)
        )
    elif action == "wrap":
        here[last] = pick(random, ([value], {"name": value}, str(value), [value, value]))
    elif action == "scale" and isinstance(value, int | float) and not isinstance(value, bool):
        here[last] = value * pick(random, (0, -1, 0.5, 1e-9, 1e9, 1.0))
    elif action == "move":
        other = data
        for key in pick(random, places):
            other = other[key]
        here[last] = yaml.safe_load(yaml.safe_dump(other)) if not isinstance(other, dict | list) or way else value
    else:
        here[last] = copy.deepcopy(pick(random, ODD))
    return data


def _places(data: Any, way: tuple[Any, ...] = ()) -> Iterator[tuple[Any, ...]]:
    yield way
    if isinstance(data, dict):
        for key, value in data.items():
            yield from _places(value, (*way, key))
    elif isinstance(data, list):
        for place, value in enumerate(data):
            yield from _places(value, (*way, place))


# What must be true of it.

DIVERGED = 1e100
"""Parameters above which executors are no longer compared: products overflow in one of them before the other."""


def check_valid(random: np.random.Generator, folder: Path) -> Outcome:
    """Batched = reference = step by step = timing-only = a repetition; Σα = 1; time never decreases."""
    import gossim

    described = gossim.load(runnable(drawn(random)))
    arm, seed = described.arms["arm"], described.seed
    if not _check_executors(arm, seed, window=int(random.integers(1, 300))):
        return Outcome("never began")
    if not arm.algorithm.reads_values():
        _check_ledgers(arm, seed, window=int(random.integers(1, 300)))
    return Outcome(_check_tables(described))


def _check_executors(arm: Any, seed: int, window: int) -> bool:
    """Return whether the run began. With a random graph that is not connected, it does not."""
    import torch

    from gossim.numeric.batched import Batched
    from gossim.numeric.reference import Reference

    plain = _trajectory(arm, Reference, seed, 10**9, stepwise=True)
    moved: list[float] | None = None
    for executor, stepwise in ((Reference, False), (Batched, False), (Batched, True)):
        same = _trajectory(arm, executor, seed, window, stepwise=stepwise)
        what = f"{executor.__name__}, stepwise {stepwise}, window {window}"
        assert same[:2] == plain[:2], f"{what}: another clock than the reference's"
        for number, (mine, theirs) in enumerate(zip(same[2], plain[2], strict=True)):
            scale = max(1.0, float(theirs.abs().max()))
            if not scale < DIVERGED:
                break
            if torch.allclose(mine, theirs, rtol=1e-8, atol=1e-9 * scale, equal_nan=True):
                continue
            moved = moved or _moved_by_rounding(arm, seed, plain[2])
            torch.testing.assert_close(mine, theirs, rtol=0, atol=100 * moved[number], equal_nan=True, msg=what)
    return bool(plain[1])


def _moved_by_rounding(arm: Any, seed: int, plain: list[Any]) -> list[float]:
    """Return by how much the rows of each probe, or of one before it, change if all gradients are rounded differently.

    Some runs enlarge such errors, such as those of Adam, which divides by the size of gradients, on their way to
    infinity.
    """
    from gossim.numeric.reference import Reference

    other = _trajectory(arm, Reference, seed, 10**9, stepwise=True, rounding=True)[2]
    apart = [float((mine - theirs).abs().max()) for mine, theirs in zip(other, plain, strict=True)]
    return np.maximum.accumulate(apart).tolist()


def _trajectory(
    arm: Any, executor: Any, seed: int, window: int, stepwise: bool, rounding: bool = False
) -> tuple[str | None, list[Any], Any]:
    """Return the error in which the run ended, if any, its probe statistics, and the probed rows.

    With `rounding`, each gradient has another error of the size of a rounding.
    """
    import torch

    from gossim.base.errors import RunError
    from gossim.problems.build import build, device_named
    from gossim.scenario.derived import message_bytes, steps_limit
    from gossim.timing.world import World
    from support.engine import reader_of

    problem = build(arm.problem, arm.workers, seed, arm.precision, device_named("cpu"))
    if rounding:
        exact, generator = problem.gradient, torch.Generator().manual_seed(seed)

        def rounded(*arguments: Any) -> Any:
            found = exact(*arguments)
            signs = torch.rand(found.shape, generator=generator, dtype=found.dtype) - 0.5
            return found + 2 * torch.finfo(found.dtype).eps * found.abs().max() * signs

        problem.gradient = rounded  # type: ignore
    stats: list[Any] = []
    rows: list[Any] = []

    def measure(probed: Any, known: Any) -> None:
        stats.append(known)
        rows.append(probed.clone())

    numeric = executor(problem, measure)
    try:
        world = World(arm, arm.algorithm, seed, message_bytes(arm), steps_limit(arm), stepwise=stepwise)
        for ops in world.event_loop(window, 10**9, reader_of(problem, numeric)):
            numeric.run(ops)
    except RunError as error:
        return str(error), stats, rows
    return None, stats, rows


def _check_ledgers(arm: Any, seed: int, window: int) -> None:
    from support.ledger import ledger

    full, alone = (ledger(arm, seed, with_gradients, n) for with_gradients, n in ((True, window), (False, 10**9)))
    assert full == alone, "the clock alone is another clock"


def _check_tables(described: Any) -> str:
    import gossim
    from gossim.tables.columns import NEEDS_PARAMETERS, TABLES

    def run(**options: Any) -> Any:
        try:
            return gossim.run(described, quiet=True, **options)
        except gossim.RunError as error:
            return error.results

    first = run()
    again = run()
    alone = again if described.arms["arm"].algorithm.reads_values() else run(gradients=False)
    status = str(first.manifest["runs"][0]["status"])
    for name in TABLES:
        assert getattr(first, name).equals(getattr(again, name)), f"{name}: another table the second time"
        if name in ("probes", "workers") or (
            name not in ("gaps", "layers", "class_counts", "own_models", "parameters", "logs") and status == "complete"
        ):
            learned = [*NEEDS_PARAMETERS, *described.measured]
            full, clock = (getattr(results, name).drop(columns=learned, errors="ignore") for results in (first, alone))
            same = clock[full.columns] if status == "complete" else clock[full.columns].head(len(full))
            assert full.equals(same), f"{name}: another table of the clock alone"
    probes, workers = first.probes, first.workers
    for column in ("time_s", "gradient_steps", "bytes_sent", "messages_sent"):
        assert probes[column].is_monotonic_increasing, f"probes.{column} goes back"
    weights = (probes["alpha_sum"] + probes["alpha_lost"]).dropna()
    assert (abs(weights - 1) < 1e-9).all(), f"the weights sum to {weights.tolist()}"
    assert (workers["busy_s"] >= 0).all()
    assert (workers["waiting_s"] >= -1e-9).all()
    spent_s = first.activities[["computing_s", "waiting_s", "sending_s", "down_s"]].sum(axis=1)
    assert np.allclose(spent_s, spent_s.iloc[0], rtol=1e-9, atol=1e-9), "workers have lived for different times"
    first.summary()
    return status


MOST_EVENTS, MOST_WORKERS = 20_000, 50_000
"""Of what is still valid after its mutations, to be run. Ten million workers that hardly begin take many gigabytes."""


def check_mutated(random: np.random.Generator, folder: Path) -> Outcome:
    """Check that the exit status is 0 or 2, without a traceback, and that a rejected scenario writes nothing."""
    path, out = folder / "mutated.yaml", folder / "out"
    path.write_bytes(mutated(random))
    status, text = command("validate", str(path))
    if status == 2:
        assert re.match(r"(.* is empty, and is read as null\n)*error: ", text), text
        assert str(path) in text, f"the file is not named: {text}"
    else:
        assert status == 0, f"exit status {status}: {text}"
    if status == 2 and random.random() < 0.9:
        return Outcome("refused")
    described = _described(path) if status == 0 else None
    unchecked = "not checked: " in text
    assert described or status or unchecked, f"valid for `validate` alone: {text}"
    if described is not None and not _small(described):
        return Outcome("valid, not run")
    # Drawing takes seconds: by the whole command now and then.
    if described is None or random.random() < 0.03:
        ran, text = command("run", str(path), "--no-gradients", "--quiet", "--out", str(out))
        assert ran == status or (status, ran) in ((0, 1), (0, 2)), f"run ends with {ran}: {text}"
        assert ran != 2 or not out.exists(), f"refused, and something is written: {text}"
        return Outcome(f"run by the command, {ran}")
    return Outcome(_ends_well(described))


def _described(path: Path) -> Any:
    """Return the scenario in a file, or the first point of a sweep. Returns None if it names unsuitable code."""
    from gossim.base.errors import ScenarioError
    from gossim.scenario.scenario import Scenario
    from gossim.scenario.sweep import Sweep
    from gossim.scenario.yaml_file import read_scenario

    data = read_scenario(path)
    try:
        return Sweep.parse(data, "fuzz").scenario if "sweep" in data else Scenario.parse(data, "fuzz")
    except ScenarioError:
        return None


def _small(described: Any) -> bool:
    from gossim.base.errors import InputError
    from gossim.scenario.estimates.cost import cost

    try:
        events = sum(sum(cost(arm).events.values()) for arm in described.arms.values())
    except InputError:  # its data cannot be had: the run says so at once
        return described.repeats <= 3
    most = max(arm.workers for arm in described.arms.values())
    return described.repeats <= 3 and events < MOST_EVENTS and most <= MOST_WORKERS


def _ends_well(described: Any) -> str:
    import gossim

    try:
        results = gossim.run(described, gradients=False)
    except gossim.RunError:
        return "broke down"
    except gossim.InputError:
        return "refused when run"
    results.summary()
    return "run"


def command(*arguments: str) -> tuple[int, str]:
    """Return the exit status of `gossim` in this process, and its output. An uncaught exception is a fault."""
    from gossim.cli.main import main as cli

    printed = io.StringIO()
    before = sys.argv, signal.getsignal(signal.SIGTERM), list(sys.path)
    sys.argv = ["gossim", *arguments]
    try:
        with contextlib.redirect_stdout(printed), contextlib.redirect_stderr(printed):
            cli()
        status = 0
    except SystemExit as end:
        status = end.code if isinstance(end.code, int) else int(end.code is not None)
    finally:
        sys.argv = before[0]
        signal.signal(signal.SIGTERM, before[1])
        sys.path[:] = before[2]
    text = printed.getvalue()
    assert "Traceback" not in text, text
    return status, text


def check_routes(random: np.random.Generator, folder: Path) -> Outcome:
    """A run of its own = a point of a sweep = an arm of `vary` = an interrupted run."""
    from support.routes import compare_routes

    return Outcome(" ".join(compare_routes(random, folder)) or "refused")


CHECKS: dict[str, Callable[[np.random.Generator, Path], Outcome]] = {
    "valid": check_valid,
    "mutated": check_mutated,
    "routes": check_routes,
}


@contextlib.contextmanager
def within_limits(longest_s: float) -> Iterator[None]:
    """Raise Hang where a case takes too long, and again and again, in case something swallows it."""

    def hangs(number: int, *_: Any) -> None:
        raise Hang(f"more than {longest_s} s of work" if number == signal.SIGPROF else f"more than {LONGEST_WAIT_S} s")

    # Limit processor time, because the machine may be shared, and wall time in case the process hangs.
    signal.signal(signal.SIGPROF, hangs)
    signal.signal(signal.SIGALRM, hangs)
    signal.setitimer(signal.ITIMER_PROF, longest_s, longest_s)
    signal.setitimer(signal.ITIMER_REAL, LONGEST_WAIT_S, longest_s)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.setitimer(signal.ITIMER_PROF, 0)


def run_case(kind: str, seed: int, number: int) -> Outcome:
    random = np.random.default_rng([KINDS.index(kind), seed, number])
    folder = Path(tempfile.mkdtemp(prefix="gossim-fuzz-"))
    began = time.monotonic()
    try:
        with within_limits(LONGEST_S[kind]), warnings.catch_warnings():
            warnings.simplefilter("ignore")
            return CHECKS[kind](random, folder)
    except (Exception, Hang):
        shown = "\n".join(traceback.format_exc().splitlines()[-25:])
        return Outcome(
            "FAULT",
            f"{shown}\nafter {time.monotonic() - began:.1f} s: python tests/fuzz.py --case {kind}:{seed}:{number}",
        )
    finally:
        shutil.rmtree(folder, ignore_errors=True)


def run_cases(kind: str, seed: int, first: int) -> list[Outcome]:
    import torch

    torch.set_num_threads(1)
    return [run_case(kind, seed, number) for number in range(first, first + CASES_AT_ONCE)]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=10.0)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--kind", choices=(*KINDS, "all"), default="all")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)))
    parser.add_argument("--case", metavar="KIND:SEED:NUMBER")
    arguments = parser.parse_args()
    if arguments.case:
        kind, seed, number = arguments.case.split(":")
        outcome = run_case(kind, int(seed), int(number))
        print(outcome.how, outcome.fault or "")
        return outcome.fault is not None
    return fuzz(
        arguments.minutes, arguments.seed, KINDS if arguments.kind == "all" else (arguments.kind,), arguments.jobs
    )


def fuzz(minutes: float, seed: int, kinds: tuple[str, ...], jobs: int) -> int:
    """Test cases of all `kinds` in turn, `jobs` batches at a time, until the time is over. Returns the exit status."""
    counts: dict[str, Counter[str]] = {kind: Counter() for kind in kinds}
    faults, until, shown = 0, time.monotonic() + 60 * minutes, time.monotonic()
    # Fresh processes now and then: caches of the odder scenarios fill gigabytes.
    fresh: dict[str, Any] = {"max_tasks_per_child": BATCHES_A_PROCESS, "mp_context": get_context("spawn")}
    with ProcessPoolExecutor(jobs, **fresh) as pool:
        running: dict[Any, str] = {}
        upcoming = ((kind, number) for number in range(0, 10**9, CASES_AT_ONCE) for kind in kinds)
        while running or time.monotonic() < until:
            while len(running) < jobs and time.monotonic() < until:
                kind, number = next(upcoming)
                running[pool.submit(run_cases, kind, seed, number)] = kind
            done = [future for future in running if future.done()]
            if not done:
                time.sleep(0.05)
            if time.monotonic() - shown > SHOWN_EVERY_S:
                shown = time.monotonic()
                show(counts, faults)
            for future in done:
                kind = running.pop(future)
                for outcome in future.result():
                    counts[kind][outcome.how] += 1
                    if outcome.fault:
                        faults += 1
                        print(outcome.fault, end="\n\n", flush=True)
    show(counts, faults)
    return int(faults > 0)


def show(counts: dict[str, Counter[str]], faults: int) -> None:
    """Print how many cases have ended in which way."""
    for kind, found in counts.items():
        print(f"{kind}: {found.total()} cases; " + ", ".join(f"{count} {how}" for how, count in found.most_common()))
    print(f"{faults} faults", flush=True)
