"""Titles, names, units and currencies are shown as written, and never read as a format, as LaTeX or as math."""

from pathlib import Path

import pytest

import gossim
from support.scenarios import BASE, DIGITS

PUSH = {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}
NOT_MATH = r"$\nope^^{0}%s$"


def error_rate(outputs, targets):
    return (outputs.argmax(1) != targets).float().mean()


def test_the_latex_table_escapes_headings_and_names():
    prices = {"worker_per_hour": 2, "currency": "{0}%s|$"}
    results = gossim.run({**BASE, "prices": prices, "arms": {"*{a}_b": PUSH}}, gradients=False, quiet=True)
    _, *lines = results.to_latex().splitlines()
    assert r"cost [\{0\}\%s\textbar{}\$]" in lines[2]
    assert lines[4].startswith(r"{}*\{a\}\_b & ")


@pytest.mark.slow
@pytest.mark.draws
def test_the_figures_of_a_run_show_text_as_written(folder):
    metrics = [{"name": error_rate, "unit": NOT_MATH, "better": "lower"}]
    scenario = {
        **BASE,
        "title": "$^" * 300,
        "problem": {"model": {"name": "logistic"}, "data": DIGITS, "batch_size": 4, "metrics": metrics},
        "prices": {"worker_per_hour": 2, "currency": "$^^$"},
        "arms": {"{0}%s": PUSH},
    }
    gossim.run(scenario, out="out", quiet=True)
    assert f"[{NOT_MATH}]" in Path("out/figures/metrics.svg").read_text(encoding="utf-8")


class WithTable(gossim.Algorithm):
    table: dict[str, float | str]

    def worker(self, w):
        while True:
            yield from w.local_steps(1)


@pytest.mark.slow
@pytest.mark.draws
def test_the_figures_of_a_sweep_show_keys_and_values_as_written(folder):
    arms = {"push": PUSH, "own": {"algorithm": {"name": WithTable, "table": {"$^^$": 1.0, "$__$": "a"}}}}
    over = {"arms.own.algorithm.table.$^^$": [1.0, 2.0], "arms.own.algorithm.table.$__$": ["$a^^$", "b"]}
    gossim.sweep({**BASE, "target": {"train_loss": 1e9}, "arms": arms}, out="out", over=over, jobs=1)
    text = Path("out/figures/sweep.svg").read_text(encoding="utf-8")
    assert "table: $^^$" in text
    assert "$__$ = $a^^$" in text
