"""The note on Σα follows the tables, also if they show that weight appeared or vanished."""

from __future__ import annotations

import math

from gossim.analysis.measures.run import measure_run
from gossim.analysis.text.details import weight_note
from support.runs import results_with
from support.scenarios import scenario


def test_each_arm_gets_the_sentence_that_its_sums_support():
    sums = {
        "kept": [(1.0, 0.0), (1 + 2**-52, 0.0), (1.0, 0.0)],
        "leaky": [(1.0, 0.0), (1 - 2**-20, 2**-20)],
        "wrong": [(1.0, 0.0), (1.25, 0.0), (1.0, 0.0)],
        "nan": [(1.0, 0.0), (math.nan, 0.0)],
        "none": [(None, None)],
    }
    counts = {"gradient_steps": 0, "bytes_sent": 0, "messages_sent": 0}
    probes = [
        {"arm": arm, "seed": 0, "time_s": time_s, "alpha_sum": held, "alpha_lost": lost, **counts}
        for arm, pairs in sums.items()
        for time_s, (held, lost) in enumerate(pairs)
    ]
    arms = {arm: {"algorithm": {"name": "sgd"}} for arm in sums}
    runs = [{"arm": arm, "seed": 0, "status": "complete"} for arm in sums]
    results = results_with(scenario(arms=arms), runs, probes=probes)
    assert weight_note(measure_run(results)).endswith("stayed 1 at every probe of kept (largest error 2.2e-16).")
    found = results.diagnosis().set_index("arm")["text"]
    assert list(found.index) == ["leaky", "wrong", "nan"]
    assert "fell from 1 to 1 − 9.5e-07, because" in found["leaky"]
    assert found["wrong"].endswith("differed from 1 by up to 0.25")
    assert found["nan"] == "Σα was not a finite number at some probes"
