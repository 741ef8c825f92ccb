"""The scenarios of the gallery give the verdicts on which their descriptions rely."""

from __future__ import annotations

import re
import string
import tomllib
from pathlib import Path

import pytest

import gossim
from support.commands import ROOT, gossim_command

WRITTEN = tomllib.loads((ROOT / "tools" / "gallery.toml").read_text(encoding="utf-8"))
ENTRIES = WRITTEN["lessons"] | WRITTEN["results"]
PAGE = (ROOT / "docs" / "findings" / "gallery.md").read_text(encoding="utf-8")


def test_the_gallery_has_every_scenario_once() -> None:
    scenarios = sorted(path.stem for path in (ROOT / "scenarios").glob("*.yaml"))
    assert sorted([*ENTRIES, *WRITTEN["recipes"]]) == scenarios
    assert re.findall(r"^### (.*)", PAGE, re.MULTILINE) == list(ENTRIES)
    assert not [
        name for name in WRITTEN["recipes"] if (ROOT / "docs" / "findings" / "gallery" / f"{name}.png").exists()
    ]


def pattern_of(template: str, placeholder: str) -> str:
    """Return a regular expression for a filled template on one line, given that for a placeholder."""
    parts = string.Formatter().parse(one_line(template))
    return "".join(re.escape(text) + (placeholder if field else "") for text, field, _, _ in parts)


def one_line(text: str) -> str:
    return " ".join(text.split())


@pytest.mark.parametrize("name", ENTRIES)
def test_a_section_has_the_text_of_its_template(name: str) -> None:
    section = PAGE.partition(f"### {name}\n")[2].partition("\n#")[0]
    *paragraphs, _commands = section.strip().split("\n\n")
    text = " ".join(paragraph for paragraph in paragraphs if not paragraph.startswith("!["))
    assert re.fullmatch(pattern_of(ENTRIES[name]["result"], r"[\d.]+(%| s)?"), one_line(text))


def test_the_rest_of_the_page_has_the_text_of_its_template() -> None:
    assert re.fullmatch(pattern_of(WRITTEN["page"], ".+?"), one_line(PAGE))
    rows = re.findall(r"^\| `(\w+)` \| (.*) \|$", PAGE.partition("## Templates")[2], re.MULTILINE)
    assert dict(rows) == WRITTEN["recipes"]


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name, entry in ENTRIES.items() if "better" in entry])
def test_a_scenario_shows_what_the_gallery_says(name: str, tmp_path: Path) -> None:
    entry = ENTRIES[name]
    done = gossim_command("run", name, *entry.get("options", ()), "--out", tmp_path / name)
    assert done.returncode == 0, done.stderr
    results = gossim.Results.open(tmp_path / name)
    for outcome in ("better", "unresolved"):
        for arm, reference in entry.get(outcome, ()):
            assert results.standings(reference).loc[arm, "outcome"] == outcome, (arm, reference)


FIRST_LINES = {
    "straggler": r"gosgd_pull reaches [^,]*, \S+ faster than allreduce\.",
    "slow_worker_data": r'"balanced" reaches [^,]*, \S+ faster than .* Diagnosis of gosgd_pull: worker 4 is slow',
    "averaging": (
        r'"rounds" reaches 1% [^,]*, \S+ faster than "push_sum"\. '
        r'The arms "lossy" and "stuck" each agree on a wrong value'
    ),
    "when_synchronous_wins": r'allreduce reaches [^,]*, \S+ faster than "push_often"\.',
    "own_models": r"allreduce reaches [^,]*, \S+ faster than dpsgd\. The mean model of dpsgd ends",
    "convex": r"gradient_tracking ends [^,]*, lower than dpsgd ",
    "consensus_noise": r'"p_1" has a mean [^,]*, lower than "every_10" \S+ For comparison, the arm "p_0.0175" has',
    "crash_and_return": r'allreduce reaches [^,]*, against \S+ s for "push_detecting", but the difference is not',
    "partition": r'allreduce ends [^,]*, against \S+ for "push_detecting", but the difference is not',
    "stuck_worker": (
        r'"trimmed_stuck" ends [^,]*, lower than "clipping_stuck" \S+ For comparison, the arm "mean_stuck" ends'
    ),
}


DISTURBANCES = {"partition": r"From 20 s to 40 s, the network was split .* allreduce \S+ 0 0 0 "}
"""What precedes the verdict."""


def test_every_lesson_has_its_first_lines() -> None:
    assert FIRST_LINES.keys() == set(WRITTEN["lessons"])


@pytest.mark.sample("averaging")
@pytest.mark.parametrize("name", WRITTEN["lessons"])
def test_a_lesson_opens_with_its_subject(name: str) -> None:
    results = gossim.run(name, quiet=True)
    screen = " ".join(str(results).split())
    assert re.match(f"{DISTURBANCES.get(name, '')}The arm {FIRST_LINES[name]}", screen), screen
    assert "too coarse" not in screen
    assert not results.scenario.warnings
