"""Values outside their bounds are reported with the rule, wherever a type has bounds."""

from __future__ import annotations

import time
from typing import Annotated, Any

import pytest
from pydantic import Field, Tag

from gossim.base.validation.bounds import Bounds
from gossim.base.validation.fields import (
    AS_INTEGER,
    AS_TUPLE,
    Count,
    Counts,
    Frozen,
    Probability,
    Quantity,
    Timeout,
    tagged,
)
from gossim.base.validation.violations import truncated_yaml, violations
from support.speed import UNIT_S


class Inner(Frozen):
    share: Probability = 0.0


class Section(Frozen):
    plain: Annotated[float, Field(gt=0.5)] = 1.0
    count: Count = 1
    even: Annotated[int, Bounds("an even number >= 2", ge=2, multiple_of=2), AS_INTEGER] = 2
    timeout_s: Timeout | None = None
    each: Counts = ()
    nested: Annotated[tuple[Counts, ...], AS_TUPLE] = ()
    either: Annotated[Annotated[Quantity, Tag("a number")] | Annotated[Inner, Tag("a mapping")], tagged()] = 0.0
    several: Quantity | tuple[Annotated[float, Bounds("> 0", gt=0)], ...] = 0.0


@pytest.mark.parametrize(
    ("key", "value", "expected"),
    [
        ("plain", 0.5, "plain = 0.5: must be > 0.5"),
        ("count", 0, "count = 0: must be an integer >= 1"),
        ("count", 1.5, "count = 1.5: must be an integer"),
        ("count", 2**63, "count = 9223372036854775808: must be at most 2**62"),
        ("even", 3, "even = 3: must be an even number >= 2"),
        ("even", 1e3 + 1, "even = 1001: must be an even number >= 2"),
        ("timeout_s", -1.0, "timeout_s = -1.0: must be > 0"),
        ("timeout_s", 1e-12, "timeout_s = 1.0e-12: must be >= 1e-9, a nanosecond"),
        ("timeout_s", 1e101, "timeout_s = 1.0e+101: must be at most 1e100"),
        ("timeout_s", float("inf"), "timeout_s = .inf: must be finite"),
        ("each", [1, 0], "each.1 = 0: must be an integer >= 1"),
        ("nested", [[1], [1, 0]], "nested.1.1 = 0: must be an integer >= 1"),
        ("either", -1, "either = -1: must be >= 0"),
        ("either", {"share": 2}, "either.share = 2: must be in [0, 1]"),
    ],
)
def test_a_broken_bound_is_reported_with_its_rule(key: str, value: Any, expected: str) -> None:
    assert [str(each) for each in violations(Section, {key: value})] == [expected]


def test_a_field_with_two_types_reports_the_rule_of_the_matching_one() -> None:
    found = [str(each) for each in violations(Section, {"several": (-1.0,)})]
    assert "several.0 = -1.0: must be > 0" in found


@pytest.mark.parametrize("number", [-1, 0, 0.5, 1, 2, 3, 4, 5])
def test_bounds_agree_with_pydantic(number: float) -> None:
    for limits in ({"gt": 1}, {"ge": 1}, {"lt": 2}, {"le": 2}, {"gt": 0, "le": 4}, {"multiple_of": 2}):
        bounds = Bounds("a number", **limits)
        model = type("Model", (Frozen,), {"__annotations__": {"x": Annotated[float, bounds]}})
        assert bounds.contains(number) == (not violations(model, {"x": number}))


def test_large_values_are_truncated_in_messages() -> None:
    itself: list[Any] = []
    itself.append(itself)
    for value in (10**5000, "x" * 10**7, [1] * 10**6, {"a": [itself]}, {n: n for n in range(10**5)}):
        begun_s = time.process_time()
        assert len(truncated_yaml(value)) <= 80
        assert time.process_time() - begun_s < 0.5 * UNIT_S
