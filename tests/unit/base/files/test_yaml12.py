"""Both of PyYAML's parsers give the same values, and reject the same texts; what only YAML 1.1 reads is rejected."""

from __future__ import annotations

import itertools
from typing import Any

import pytest
import yaml

from gossim.base.files import yaml12

PIECES = ("a", "010", ": ", "- ", "\n  ", "|", "#", "!", "\t", "\ufeff", "{", "}", "&x ", "*x")


def outcome(text: str) -> Any:
    try:
        return repr(yaml12.read(text))
    except yaml.YAMLError:
        return None


def test_the_parser_in_c_changes_no_value(pretend):
    texts = [f"k: {''.join(pieces)}" for pieces in itertools.product(PIECES, repeat=3)]
    quick = [outcome(text) for text in texts]
    pretend.no_libyaml()
    assert [text for text, found in zip(texts, quick, strict=True) if found != outcome(text)] == []


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("{<<: {a: 1}, <<: {a: 2}}", r"the key '<<' occurs twice; to merge several mappings, write <<: \[\*a, \*b\]"),
        ("<<: {a: 1, a: 2}", "the key 'a' occurs twice"),
        ('!!float "1:10"', "'1:10' is not a valid float in YAML 1.2"),  # 70 in YAML 1.1
        ("!!int 1_0", "'1_0' is not a valid int"),
        ("!!bool yes", "'yes' is not a valid bool"),
        ("!!null x", "'x' is not a valid null"),
    ],
)
def test_yaml_11_forms_and_duplicate_keys_are_rejected(text: str, said: str) -> None:
    with pytest.raises(yaml.YAMLError, match=said):
        yaml12.read(text)


def test_merged_mappings_may_have_the_same_keys() -> None:
    text = "a: &a {x: 1}\nb: &b {<<: *a, x: 2}\nc: {<<: *b, y: !!float 1}\nd: {<<: [*a, *b]}\ne: *b"
    expected = {"a": {"x": 1}, "b": {"x": 2}, "c": {"x": 2, "y": 1.0}, "d": {"x": 1}, "e": {"x": 2}}
    assert yaml12.read(text) == expected


@pytest.mark.parametrize("order", ["abc", "acb", "bac", "bca", "cab", "cba"])
def test_the_first_merged_mapping_wins_although_they_merge_each_other(order):
    mappings = {"a": {"x": 1, "y": 1}, "b": {"x": 2, "y": 1}, "c": {"x": 2, "y": 3, "z": 3}}
    aliases = ", ".join(f"*{name}" for name in order)
    text = "a: &a {x: 1, y: 1}\nb: &b {<<: *a, x: 2}\nc: &c {<<: [*b, *a], y: 3, z: 3}\n"
    first, second, third = (mappings[name] for name in order)
    assert yaml12.read(f"{text}d: {{<<: [{aliases}]}}") == mappings | {"d": third | second | first}


def test_merged_keys_keep_their_order_which_is_that_of_the_arms():
    assert list(yaml12.read("{own: 1, <<: [{a: 1}, {b: 1}]}")) == ["b", "a", "own"]


@pytest.mark.parametrize("value", ["1", "[{x: 1}, 2]", "[[{x: 1}]]"])
def test_only_mappings_can_be_merged(value):
    with pytest.raises(yaml.YAMLError, match="needs a mapping or a list of mappings"):
        yaml12.read(f"<<: {value}")


@pytest.mark.skipif(not yaml.__with_libyaml__, reason="PyYAML was built without its parser in C")
def test_ordinary_and_overlong_documents_avoid_the_python_parser(monkeypatch):
    monkeypatch.setattr(yaml.scanner.Scanner, "fetch_more_tokens", lambda _: pytest.fail("it is six times as slow"))
    assert yaml12.read("a: &x [1]\nb: *x") == {"a": [1], "b": [1]}
    with pytest.raises(yaml.YAMLError, match="is 50,000 values"):
        yaml12.read("[" + "[], " * 100_001 + "]")
