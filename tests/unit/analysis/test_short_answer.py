"""The short answer that a tuned sweep prints for each point."""

import pytest

import gossim
from gossim.analysis.answer import verdict_text


def test_the_short_answer_keeps_the_diagnosis():
    scenario = {
        "workers": 4,
        "until": {"steps": 12},
        "metric": "bytes_sent",
        "problem": {"model": {"name": "quadratic", "dim": 2}},
        "optimizer": {"learning_rate": 0.1},
        "arms": {"calm": "dpsgd", "wild": {"algorithm": "dpsgd", "optimizer": {"learning_rate": 1e30}}},
    }
    with pytest.raises(gossim.RunError) as failure:
        gossim.run(scenario, quiet=True)
    assert 'Diagnosis of "wild": diverged' in verdict_text(failure.value.results)


def test_the_short_answer_says_that_the_arms_have_other_learning_rates():
    scenario = {
        "workers": 4,
        "until": {"steps": 12},
        "metric": "mean_consensus_distance",
        "problem": {"model": {"name": "quadratic", "dim": 2, "gradient_noise": 1}},
        "optimizer": {"learning_rate": 0.05},
        "topology": "ring",
        "arms": {"fast": "dpsgd", "slow": {"algorithm": "dpsgd", "optimizer": {"learning_rate": 0.005}}},
    }
    assert "learning rate" in verdict_text(gossim.run(scenario, quiet=True))
