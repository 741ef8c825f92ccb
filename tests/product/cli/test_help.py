"""`--help` guides a new user, and its examples are valid."""

from __future__ import annotations

import re
import shlex

import pytest

from support.commands import ROOT, gossim_command, options_by_command, parse_command_line


def examples(name):
    """Return the arguments of each example in the help of a command."""
    text = gossim_command(name, "--help").stdout.partition("\nExamples:\n")[2]
    assert max(map(len, text.splitlines())) <= 80
    return [shlex.split(line) for line in text.replace("\\\n", "").splitlines()]


def test_the_help_has_one_whole_line_for_each_command_and_ends_with_the_first_step():
    text = gossim_command("--help").stdout
    groups = dict(re.findall(r"^(\w+):\n((?:  .*\n)+)", text, re.MULTILINE))
    lines = [line for title in ("Start", "Compare", "Inspect", "Measure") for line in groups[title].splitlines()]
    assert [line.split()[0] for line in lines] == list(options_by_command())
    assert all(line.endswith(".") and not line.endswith("...") and len(line) <= 80 for line in lines)
    assert re.findall(r"^  (.+?)  +.*\?$", text, re.MULTILINE) == ["run --controls", "tune", "map", "rank", "advise"]
    assert text.endswith("Start with: gossim run straggler\n")


def test_every_command_has_examples_that_the_command_line_accepts():
    for name in options_by_command():
        for example in examples(name):
            assert example[:2] == ["gossim", name]
            parse_command_line(example[1:])


def test_parsing_rejects_an_example_with_an_unknown_option():
    with pytest.raises(Exception, match="No such option"):
        parse_command_line(["run", "straggler", "--control"])


def test_the_help_of_each_command_shows_all_its_options():
    for name, options in options_by_command().items():
        described = re.findall(r"^  (--\S+)(?: / (--\S+))?", gossim_command(name, "--help").stdout, re.MULTILINE)
        assert {option for pair in described for option in pair if option} == options | {"--help"}


def test_the_groups_that_advise_calls_required_are_those_that_it_asks_for(tmp_path):
    text = gossim_command("advise", "--help").stdout
    assert re.findall(r"^(.+) \(required: ", text, re.MULTILINE) == ["Step times", "Links", "Model"]
    asked = re.findall(r"^  the (.+?):", gossim_command("advise", cwd=tmp_path).stderr, re.MULTILINE)
    assert asked == ["step times", "latency", "bandwidth", "model"]
    assert gossim_command(*examples("advise")[0][1:], "--dry-run", cwd=tmp_path).returncode == 0


@pytest.mark.parametrize("arguments", [["new"], ["list"]])
def test_every_shipped_scenario_is_shown_with_a_description(arguments, tmp_path):
    done = gossim_command(*arguments, cwd=tmp_path)
    assert done.returncode == 0
    described = re.findall(r"^  (\w+) +\w", done.stdout, re.MULTILINE)
    assert sorted(described) == sorted(file.stem for file in (ROOT / "scenarios").rglob("*.yaml"))
    assert not any(tmp_path.iterdir())
