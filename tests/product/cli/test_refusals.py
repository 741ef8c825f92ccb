"""Unusual and hostile input is rejected at once, with status 2, and leaves no files."""

from __future__ import annotations

import os
import sys
import time
from pathlib import Path
from typing import Any

import pytest
import yaml

import gossim
from gossim import InputError, ScenarioError
from support.commands import gossim_command
from support.drawing import figure_of, only
from support.files import read_yaml
from support.processes import ran
from support.scenarios import BASE, only_arm, scenario, world_of
from support.speed import UNIT_S

NO_LIMIT = {"bandwidth_bytes_per_s": None}


def bomb(begin: str, again: str) -> str:
    lines = [begin] + [f"a{n}: &a{n} " + again.format(", ".join([f"*a{n - 1}"] * 10)) for n in range(1, 10)]
    return "\n".join(lines)


TEXTS = {
    "merge bomb": bomb("a0: &a0 {k: 1, l: 2}", "{{<<: [{}]}}"),
    "alias bomb": bomb("a0: &a0 [1, 2]", "[{}]"),
    "recursive sweep": "sweep: &s {optimizer: *s}",
    "recursive list": "a: &a [1, *a]",
    "recursive merge": "a: &a {<<: *a}",
    "deep list": "[" * 100_000,
    "deep mapping": "{a: " * 100_000,
    "deep block": "- " * 100_000,
    "many values": "[" + "1, " * 200_000 + "]",
    "many keys": "\n".join(f"k{n}: 1" for n in range(60_000)),
    "decimal": f"seed: {'1' * 100_000}",
    "hexadecimal": f"seed: 0x{'1' * 100_000}",
    "long": "a" * 2**21,
    "tagged": "a: !!int x",
}


@pytest.mark.parametrize("kind", TEXTS)
def test_oversized_yaml_is_rejected_quickly(kind: str) -> None:
    begun_s = time.process_time()
    with pytest.raises(yaml.YAMLError):
        read_yaml(TEXTS[kind])
    assert time.process_time() - begun_s < 2 * UNIT_S


@pytest.mark.parametrize("name", ["a\0b", "a\x1bb", "a\ufffeb", "a\u202eb", "a\u2066b", "a\x85b", "a" * 201, "a\nb"])
def test_a_name_that_cannot_be_shown_in_a_figure_is_rejected(name: str) -> None:
    with pytest.raises(ScenarioError) as refused:
        scenario(arms={name: BASE["arms"]["arm"]})
    assert str(refused.value).isprintable() or "\n" in str(refused.value)
    assert "\0" not in str(refused.value)


def test_a_scenario_that_is_not_a_regular_text_file_is_rejected(tmp_path: Path) -> None:
    pipe, large, wide = tmp_path / "pipe", tmp_path / "large", tmp_path / "wide"
    os.mkfifo(pipe)
    with large.open("wb") as file:
        file.truncate(10**8)
    wide.write_text("workers: 4", encoding="utf-16")
    for path in (tmp_path, pipe, large, wide, Path("/dev/zero"), Path(os.fsdecode(b"\xff.yaml"))):
        with pytest.raises(ScenarioError):
            gossim.load(path)


def test_an_out_that_is_not_utf8_is_rejected_and_not_made(tmp_path: Path) -> None:
    out = tmp_path / os.fsdecode(b"a\xff")
    for run in (lambda: gossim.run(scenario(), out), lambda: gossim.sweep(scenario(), over={"workers": [2]}, out=out)):
        with pytest.raises(InputError, match="must be in UTF-8"):
            run()
    assert not list(tmp_path.iterdir())


def test_the_parent_of_a_missing_directory_is_rejected_and_nothing_is_created(tmp_path: Path) -> None:
    out = tmp_path / "new" / ".." / "out"
    for write in (
        lambda: gossim.run(scenario(), out),
        lambda: gossim.sweep(scenario(), over={"workers": [2]}, out=out),
    ):
        with pytest.raises(InputError, match="there is no folder .*new$"):
            write()
    assert not list(tmp_path.iterdir())
    (tmp_path / "new").mkdir()
    gossim.run(scenario(), out)
    assert (tmp_path / "out" / "probes.parquet").exists()
    with only("loss"):
        done = gossim_command("plot", out, "--out", tmp_path / "absent" / ".." / "figures")
    assert (done.returncode, "there is no folder" in done.stderr) == (2, True)


@pytest.mark.system
def test_names_are_printed_in_any_locale(tmp_path: Path) -> None:
    file = tmp_path / os.fsdecode(b"s\xff.yaml")
    file.write_text(scenario(arms={"é-σ": BASE["arms"]["arm"]}).to_yaml(), encoding="utf-8")
    ascii_only = {"LC_ALL": "C", "PYTHONIOENCODING": "ascii", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}
    command: list[str | Path] = [sys.executable, "-m", "gossim", "validate", file]
    done = ran(command, env={**os.environ, **ascii_only})
    assert (done.returncode, done.stderr) == (0, "")
    assert r"\xe9-\u03c3" in done.stdout


@pytest.mark.parametrize(
    ("path", "value"),
    [
        ("compute.time_s", 1e-13),
        ("compute.time_s", 1e101),
        ("until.time_s", 1e308),
        ("network.latency_s", 1e200),
        ("workers", 10**400),
        ("optimizer.learning_rate", 10**400),
        ("problem.model.dim", 2**62),
    ],
)
def test_a_number_that_no_run_can_hold_is_rejected_with_its_key(path: str, value: float) -> None:
    with pytest.raises(InputError, match=path.rpartition(".dim")[0] or path):
        gossim.run(scenario().override({path: value}), gradients=False)


def test_a_run_in_which_nobody_computes_is_recorded_and_drawn() -> None:
    crash = {"name": "crash", "fraction": 1.0, "at_s": 0.0, "back_after_s": 2.0, "parameters": "kept"}
    results = gossim.run(scenario(faults=[crash], until={"time_s": 1.0}, probe={"every_s": 0.25}))
    assert results.probes["gradient_steps"].tolist() == [0] * 5
    assert figure_of(results, "timeline").axes


@pytest.mark.parametrize(
    "sections",
    [
        {"network": {"latency_s": {"regions": [[0], [1]], "within_s": 0.0, "between_s": 1.0}, **NO_LIMIT}},
        {"topology": {"name": "edge_list", "file": "edges.csv"}},
    ],
)
def test_too_many_workers_are_rejected_without_enumerating_them(
    sections: dict[str, Any], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("edges.csv").write_text("0,1\n", encoding="utf-8")
    begun_s = time.process_time()
    with pytest.raises(ScenarioError, match="worker 2 "):
        scenario(workers=10**9, **sections)
    assert time.process_time() - begun_s < UNIT_S


def test_waiting_with_a_timeout_for_workers_that_are_up_costs_no_events() -> None:
    """Four workers take one step each. Waking them at every timeout would be 2.5 million events."""
    crash = {"name": "crash", "workers": [0], "at_s": 140_000.0}
    arm = only_arm(
        algorithm={"name": "dpsgd", "order": "combine_then_adapt", "timeout_s": 0.05},
        network={"latency_s": 1e5, "bandwidth_bytes_per_s": None},
        until={"time_s": 150_000.0},
        probe={"every_s": 10_000.0},
        faults=[crash],
    )
    world, events = world_of(arm), 0
    step = world.clock.step

    def counted() -> None:
        nonlocal events
        events += 1
        step()

    world.clock.step = counted
    for _ in world.event_loop(10**9, 10**9):
        pass
    assert world.gradient_steps == 4
    assert events < 1000
