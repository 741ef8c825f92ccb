"""The table of a run keeps two digits of small numbers."""

from __future__ import annotations

import pandas as pd
import pytest

import gossim
from gossim.analysis.export.latex import latex
from gossim.analysis.text.summary_table import shown_table
from support.scenarios import scenario

pytestmark = pytest.mark.system


def test_small_amounts_of_sent_bytes_keep_two_digits() -> None:
    """The unit is that of the largest."""
    arms = {
        "all": {"algorithm": {"name": "allreduce"}},
        "few": {"algorithm": {"name": "gosgd_push", "push_probability": 0.01}},
    }
    results = gossim.run(scenario(arms=arms, until={"gradient_steps": 2000}))
    shown = shown_table(results.summary(), results.scenario)
    sent = [cells[2].partition("\n")[0] for _, cells in shown.rows]
    assert "sent" in shown.headings[2]
    assert float(sent[0]) > 100 * float(sent[1]) > 0
    assert len(sent[1].lstrip("0.")) >= 2


def test_small_results_keep_two_digits_in_the_table() -> None:
    measured = {"time_s": 0.4, "gradient_steps": 4171, "train_loss": 3.1e-5, "test_loss": 0.028}
    errors = {"time_s_se": 0, "gradient_steps_se": 10, "train_loss_se": 2.6e-5, "test_loss_se": 0.0012}
    counts = {"seeds": 3, "finished": 3, "diverged": 0, "reached": 3}
    others = {"consensus_distance": 0, "consensus_distance_se": 0}
    arrived = {"time_to_target_s": 0.048, "time_to_target_s_se": 0.0012}
    summary = pd.DataFrame([{**measured, **errors, **counts, **others, **arrived}], index=["arm"])
    shown = shown_table(summary, scenario(target={"test_loss": 1.0}))
    ((_, cells),) = shown.rows
    assert [cell.replace("\n", " ") for cell in cells] == [
        "0.4 ±0", "4,171 ±10", "3.1e-05 ±2.6e-05", "0.028 ±0.001", "0 ±0", "0.048 ±0.0012",
    ]  # fmt: skip
    assert r"$3.1 \times 10^{-5} \pm 2.6 \times 10^{-5}$" in latex(shown)
