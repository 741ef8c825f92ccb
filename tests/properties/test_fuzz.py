"""A few random cases of the fuzzer; `make fuzz` runs many more."""

from __future__ import annotations

import numpy as np
import pytest

import gossim
from gossim import InputError
from support.algorithms import ALGORITHMS as SMALL
from support.cases import case
from support.drawn_scenarios import drawn_parameter
from support.fuzz import run_case, within_limits
from support.registry import ALGORITHMS
from support.scenarios import scenario
from support.speed import UNIT_S

pytestmark = pytest.mark.system


@pytest.mark.parametrize("name", sorted(ALGORITHMS))
def test_every_parameter_of_an_algorithm_is_drawn(name: str) -> None:
    random = np.random.default_rng(0)
    for key, field in ALGORITHMS[name].model_fields.items():
        if key != "name":
            drawn_parameter(random, key, field.annotation, workers=4)


REJECTS_HUGE = {
    "allreduce": {"backup", "buckets"},
    "decoupled_diloco": {"fragments", "quorum"},
    "diloco": {"buckets", "clients_per_round", "fragments", "overlap_steps"},
    "dpsgd": {"gossip_rounds"},
    "el_oracle": {"degree"},
    "epidemic": {"peers"},
    "fedasync": {"clients_per_round"},
    "fedbuff": {"clients_per_round"},
    "hop": {"backup"},
    "local_sgd": {"buckets", "clients_per_round"},
    "rennala": {"batch_gradients"},
    "scaffold": {"clients_per_round"},
    "shatter": {"degree", "virtual_nodes"},
}
"""The parameters that are bounded by the workers, the period, the size of the model, the memory or the events."""


@pytest.mark.sample(
    "decoupled_diloco", "diloco", "fedbuff", "gossip_pga", "hierarchical", "hop", "rennala", "ringmaster"
)
@pytest.mark.parametrize("name", sorted(SMALL))
def test_huge_parameter_values_do_not_hang_any_algorithm(name: str) -> None:
    """Each integer is 2⁶² once. The bounded ones are rejected, and all other runs take their steps, in seconds."""
    rejected = set()
    for key, field in ALGORITHMS[name].model_fields.items():
        if "int" not in str(field.annotation):
            continue
        with case(key), within_limits(60 * UNIT_S):
            try:
                results = gossim.run(scenario(until={"gradient_steps": 12}, algorithm={**SMALL[name], key: 2**62}))
            except InputError:
                rejected.add(key)
            else:
                assert results.summary().loc["arm", "gradient_steps"] == 12
    assert rejected == REJECTS_HUGE.get(name, set())


@pytest.mark.sample("mutated")
@pytest.mark.parametrize("kind", ["valid", "mutated"])
def test_a_few_fuzzed_scenarios_run_or_are_rejected(kind: str) -> None:
    outcomes = [run_case(kind, 0, number) for number in range(8 if kind == "valid" else 40)]
    assert [outcome.fault for outcome in outcomes if outcome.fault] == []
    ends = {outcome.how for outcome in outcomes}
    assert "complete" in ends if kind == "valid" else len(ends) > 1  # not all of them refused
