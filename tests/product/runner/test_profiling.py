"""Profiling accounts for all of the wall time, and changes no number."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import yaml

import gossim
from gossim import RunError
from gossim.profiling import SHARES, Stopwatch
from support.algorithms import ALGORITHMS
from support.commands import gossim_command
from support.problems import PROBLEMS
from support.registry import TABLES
from support.scenarios import BASE, scenario

WITHOUT_GRADIENTS = {"preparing", "events", "probes", "writing", "rest"}
LEARNING = {*WITHOUT_GRADIENTS, "gradients", "combining"}


class Clock:
    """Shows what it is set to."""

    now = 100.0

    def __call__(self) -> float:
        return self.now


def test_a_nested_block_is_timed_separately() -> None:
    clock = Clock()
    watch = Stopwatch(clock)
    clock.now += 1
    with watch.share("combining"):
        clock.now += 2
        with watch.share("gradients"):
            clock.now += 4
        clock.now += 8
    clock.now += 16
    assert watch.read() == {"gradients": 4, "combining": 10, "rest": 17}
    assert watch.total_s == 31


def test_the_time_of_a_generator_excludes_the_use_of_its_items() -> None:
    clock = Clock()
    watch = Stopwatch(clock)

    def made() -> Any:
        for number in range(3):
            clock.now += 1
            yield number
        clock.now += 5

    for _ in watch.each("events", made()):
        with watch.share("probes"):
            clock.now += 10
    assert watch.read() == {"events": 8, "probes": 30, "rest": 0}


def test_an_exception_closes_the_enclosing_blocks() -> None:
    clock = Clock()
    watch = Stopwatch(clock)
    with pytest.raises(RunError), watch.share("combining"), watch.share("probes"):
        clock.now += 2
        raise RunError("diverged")
    clock.now += 3
    assert watch.read() == {"combining": 0, "probes": 2, "rest": 3}


def test_the_stopwatch_waits_for_the_gpu() -> None:
    clock = Clock()
    watch = Stopwatch(clock)

    def settle() -> None:
        clock.now += 1

    watch.settle = settle
    with watch.share("gradients"):
        pass
    assert watch.read() == {"gradients": 1, "rest": 2}


def test_waiting_is_divided_in_proportion_and_the_total_stays() -> None:
    clock = Clock()
    watch = Stopwatch(clock)
    clock.now += 10
    watch.reassign(8, {"gradients": 12, "probes": 4, "writing": 0})
    assert watch.read() == {"gradients": 6, "probes": 2, "rest": 2}
    watch.reassign(5, {"probes": 1})
    assert watch.read() == {"gradients": 6, "probes": 4, "rest": 0}


@pytest.mark.slow
def test_the_profile_includes_the_other_processes() -> None:
    watch = Stopwatch()
    timed = gossim.run(scenario(repeats=2), jobs=2, stopwatch=watch)
    seconds = watch.read()
    assert set(seconds) == set(SHARES)
    assert sum(seconds.values()) == pytest.approx(watch.total_s, rel=1e-9)
    assert timed.probes.equals(gossim.run(scenario(repeats=2)).probes)


@pytest.mark.parametrize("executor", ["batched", "reference"])
def test_the_shares_add_up_to_the_run(executor: str, tmp_path: Path) -> None:
    watch = Stopwatch()
    gossim.run(scenario(), out=tmp_path / "out", executor=executor, stopwatch=watch)
    seconds = watch.read()
    assert set(seconds) == (LEARNING | {"scheduling"} if executor == "batched" else LEARNING)
    assert list(seconds) == [name for name in SHARES if name in seconds]
    assert all(share_s > 0 for share_s in seconds.values())
    assert sum(seconds.values()) == pytest.approx(watch.total_s, rel=1e-9)


@pytest.mark.parametrize("how", ["no gradients", "problem: none"])
def test_a_profile_without_gradients_has_no_time_for_them(how: str, tmp_path: Path) -> None:
    network = {"latency_s": 0.01, "bandwidth_bytes_per_s": 1e5, "sharing": "none", "message_bytes": 40}
    alone = scenario(problem="none", optimizer=None, network=network) if how == "problem: none" else scenario()
    watch = Stopwatch()
    gossim.run(alone, out=tmp_path / "out", gradients=False, stopwatch=watch)
    assert set(watch.read()) == WITHOUT_GRADIENTS


@pytest.mark.sample("diloco-batched", "exact_diffusion-batched", "gossip_pga-batched", "ringmaster-reference")
@pytest.mark.parametrize("executor", ["batched", "reference"])
@pytest.mark.parametrize("name", sorted(ALGORITHMS))
def test_profiling_changes_no_number(name: str, executor: str) -> None:
    looked_at = scenario(algorithm=ALGORITHMS[name], problem=PROBLEMS["quadratic"])
    plain = gossim.run(looked_at, executor=executor)
    timed = gossim.run(looked_at, executor=executor, stopwatch=Stopwatch())
    for table in TABLES:
        assert getattr(plain, table).equals(getattr(timed, table)), table


def test_the_command_shows_the_shares_and_writes_the_same(tmp_path: Path) -> None:
    path = tmp_path / "small.yaml"
    arms = {name: {"algorithm": ALGORITHMS[name]} for name in ("gosgd_push", "allreduce")}
    path.write_text(yaml.safe_dump({**BASE, "arms": arms}))
    for place, options in (("plain", ()), ("timed", ("--profile",))):
        done = gossim_command("run", path, "--out", tmp_path / place, *options)
        assert done.returncode == 0, done.stderr
    assert "[s]" in done.stdout
    lines = done.stdout[done.stdout.index("where the wall time went") :].splitlines()
    cells = {line.split()[0]: line.split()[1:3] for line in lines if line.split()[:1] and line.split()[0] in SHARES}
    assert set(cells) == set(SHARES)
    assert sum(float(percent) for _, percent in cells.values()) == pytest.approx(100, abs=0.1 * len(cells))
    (total,) = (line.split() for line in lines if line.split()[:1] == ["all"])
    assert sum(float(seconds) for seconds, _ in cells.values()) == pytest.approx(
        float(total[1]), abs=0.005 * len(cells)
    )
    for name in TABLES:
        file = f"{name}.parquet"
        assert (tmp_path / "plain" / file).read_bytes() == (tmp_path / "timed" / file).read_bytes()
    assert "wall time" not in gossim_command("run", path, "--out", tmp_path / "plain", "--force").stdout
