"""`gossim list` shows the names, rules, choices and defaults of parameters."""

from __future__ import annotations

import pytest
from rich.cells import cell_len

from support import commands
from support.registry import ALGORITHMS, MODELS, SCHEDULES, TOPOLOGIES
from support.shown import listed_parameters


@pytest.mark.parametrize(
    ("section", "line"),
    [
        (ALGORITHMS["hierarchical"], "push_probability in [0, 1] (required)"),
        (ALGORITHMS["local_sgd"], "period >= 1 (required)"),
        (ALGORITHMS["moshpit"], "group_size >= 2 (required)"),
        (ALGORITHMS["moshpit"], "period = 1 (>= 1)"),
        (ALGORITHMS["allreduce"], "collective = ring"),
        (ALGORITHMS["allreduce"], "timeout_s = null (> 0)"),
        (ALGORITHMS["dpsgd"], "order = adapt_then_combine (or combine_then_adapt)"),
        (ALGORITHMS["choco"], "compression: none, top_k, random_k, sign, quantize, low_rank (required)"),
        (ALGORITHMS["downpour"], "staleness_aware = false"),
        (ALGORITHMS["ssp"], "staleness >= 0 or null (required)"),
        (MODELS["mlp"], "hidden = [128] (each >= 1)"),
        (SCHEDULES["warmup"], "then = constant"),
        (TOPOLOGIES["edge_list"], "file = null"),
    ],
)
def test_a_parameter_is_described_with_rule_and_default(section: type, line: str) -> None:
    assert line in listed_parameters(section)


def test_every_parameter_is_listed_with_what_it_takes() -> None:
    for name, algorithm in ALGORITHMS.items():
        listed = listed_parameters(algorithm)
        assert len(listed) == len(algorithm.model_fields) - 1, name
        assert all("Undefined" not in line and "object at" not in line for line in listed)


@pytest.mark.parametrize("columns", [80, 160])
def test_the_list_reads_on_a_narrow_terminal_as_on_a_wide_one(columns: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(commands.ENVIRONMENT, "COLUMNS", str(columns))
    listed = commands.gossim_command("list", "algorithms").stdout
    lines = listed.splitlines()
    assert max(map(cell_len, lines)) <= columns
    names = sorted([*ALGORITHMS, "phases"])
    assert sorted(line.split()[0] for line in lines[1 : len(names) + 1]) == names
    assert len(lines) <= len(names) + 4
