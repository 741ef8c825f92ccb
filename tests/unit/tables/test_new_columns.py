"""A column that is added to a table keeps stored runs readable, and cannot collide with a custom measure."""

from __future__ import annotations

import pytest

from gossim.tables.columns import FIRST_COLUMNS, PROBES, TABLES
from gossim.timing.settings.custom_measures import CustomMeasure
from gossim.timing.settings.measure_names import MEAN_DISTANCE, RESERVED


def test_every_later_column_of_the_first_tables_can_be_empty():
    for name, first in FIRST_COLUMNS.items():
        assert set(first) <= {column.name for column in TABLES[name]}
        assert {column.dtype for column in TABLES[name] if column.name not in first} <= {"float64", "Int64"}


def test_no_custom_measure_can_have_the_name_of_a_column_of_probes():
    for name in {column.name for column in PROBES} - {"mean_consensus_distance"}:  # released versions allowed it
        with pytest.raises(ValueError, match="choose another"):
            CustomMeasure(name=name, function="mine:measure")


def test_no_custom_measure_can_take_the_name_of_a_column():
    assert {column.name for column in PROBES} - RESERVED == {MEAN_DISTANCE}
