"""Everything that a scenario can name is listed, and gets the common tests."""

from __future__ import annotations

import pytest

from support import algorithms
from support.registry import ALGORITHMS, COLLECTIVES, DATA, MODELS, OPTIMIZERS, SCHEDULES, TOPOLOGIES
from support.shown import TOPICS, listed_columns


def test_every_algorithm_gets_the_common_tests() -> None:
    assert set(algorithms.ALGORITHMS) == set(ALGORITHMS)


def test_the_tables_say_which_algorithms_read_values() -> None:
    def reading(table):
        return sorted(name for name, own in table.items() if ALGORITHMS[name].model_validate(own).reads_values())

    assert reading(algorithms.ALGORITHMS) == algorithms.READING
    assert reading(algorithms.WITHOUT_READS) == []


def test_the_names_promised_to_users_are_registered() -> None:
    assert {"sgd", "allreduce", "gosgd_push", "gosgd_pull"} <= set(ALGORITHMS)
    assert {"logistic", "mlp", "gosgd_cnn", "quadratic", "noise"} <= set(MODELS)
    assert {"digits", "mnist5k", "cifar10"} <= set(DATA)


@pytest.mark.parametrize("topic", TOPICS)
def test_every_listed_name_has_a_description(topic: str) -> None:
    names, _, meanings, *_ = listed_columns(topic)
    registries = {
        "algorithms": ALGORITHMS,
        "data": DATA,
        "optimizers": OPTIMIZERS,
        "schedules": SCHEDULES,
        "collectives": COLLECTIVES,
        "topologies": TOPOLOGIES,
    }
    assert set(names) >= set(registries.get(topic, {}))
    assert names
    assert all(meanings)
