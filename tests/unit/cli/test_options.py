"""How the command line reads `--set` and `--vary`, and names a run directory after them."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from gossim import InputError
from gossim.cli.options import parse_set_option, parse_vary_option
from gossim.cli.overrides import default_name
from support.files import sha256


def test_set_rejects_overwriting_an_earlier_key() -> None:
    assert parse_set_option(["optimizer={learning_rate: 1}", "optimizer.momentum=0.5"]) == {
        "optimizer": {"learning_rate": 1},
        "optimizer.momentum": 0.5,
    }
    for changes in (["workers=4", "workers=8"], ["optimizer.momentum=0.5", "optimizer={learning_rate: 1}"]):
        with pytest.raises(InputError, match="--set .*: overwrites the earlier --set .*=…"):
            parse_set_option(changes)


@pytest.mark.parametrize("text", ["run #3", "# 3", "0.5 # half", "{a: 1} #"])
def test_a_value_with_a_yaml_comment_is_rejected(text: str) -> None:
    with pytest.raises(InputError, match=f"--set title={re.escape(text)}: YAML reads # as the start of a comment"):
        parse_set_option([f"title={text}"])
    assert parse_set_option([f"title='{text}'", "name=a#b"]) == {"title": text, "name": "a#b"}


def test_an_empty_value_in_vary_is_rejected() -> None:
    assert parse_vary_option(["workers=2,3"]) == {"workers": [2, 3]}
    for values in ("2,", "2, ", "2,,3", ",2"):
        with pytest.raises(InputError, match="--vary workers="):
            parse_vary_option([f"workers={values}"])


@pytest.mark.parametrize(
    ("changes", "name"),
    [
        ([], "s"),
        (["workers=16"], "s,workers=16"),
        (["optimizer.learning_rate=1e-3", "seed=1"], "s,optimizer.learning_rate=1e-3,seed=1"),
        (["title=a/b"], f"s,title=a-b-{sha256('title=a/b')[:8]}"),
        (["title=a:b"], f"s,title=a-b-{sha256('title=a:b')[:8]}"),
        (["title=" + 200 * "x"], f"s,title={94 * 'x'}-{sha256('title=' + 200 * 'x')[:8]}"),
    ],
)
def test_a_run_directory_is_named_after_its_scenario_and_changes(changes: list[str], name: str) -> None:
    assert default_name(Path("folder", "s.yaml"), changes) == name
