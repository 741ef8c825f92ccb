"""Run the bundled scenarios and write docs/findings/gallery.md with its figures: `make gallery`.

`python -m tools.gallery NAME...` replaces only the sections of these scenarios, the introduction and the table of
recipes; the name `front_page` stands for the pictures of the README and the first run. A run in runs/gallery is reused
while its command and scenario are the same; delete it after changing gossim. The texts are templates in gallery.toml.
"""

from __future__ import annotations

import argparse
import json
import math
import os
import re
import shlex
import subprocess
import sys
import tomllib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import yaml
from matplotlib.figure import Figure

import gossim
from gossim.analysis import per_seed
from gossim.analysis.answer import compare_results
from gossim.base.formatting import format_score
from gossim.report import animation_page

from .first_run import VARIED
from .gallery_figures import MEASURES, panel_row

ROOT = Path(__file__).resolve().parent.parent
RUNS = ROOT / "runs" / "gallery"
PICTURES = ROOT / "docs" / "findings" / "gallery"
PAGE = ROOT / "docs" / "findings" / "gallery.md"

FRONT_PAGE = "front_page"

TRAINED_ACCURACY = 0.9
"""The test accuracy on digits from which a model counts as trained."""

NUMBERS = {
    "loss": "test_loss",
    "time": "time_s",
    "distance": "consensus_distance",
    "mean_distance": "mean_consensus_distance",
}
"""The placeholders for the values of whole runs, each with its column. `placeholders` adds `own` and `accuracy`."""


@dataclass(frozen=True)
class Run:
    """A call of `gossim run`, whose results are kept in runs/gallery under the name `folder`."""

    folder: str
    scenario: str
    options: Sequence[str]

    @property
    def arguments(self) -> list[str]:
        return ["run", self.scenario, *self.options]

    def processor_s(self) -> float:
        """Return the processor time of the command. Runs it unless its results already exist."""
        out = RUNS / self.folder
        file = RUNS / f"{self.folder}.json"
        lines = (ROOT / "scenarios" / f"{self.scenario}.yaml").read_text(encoding="utf-8").splitlines()
        asked = [*self.arguments, *(line for line in lines if not line.startswith("#"))]
        if not (out.exists() and file.exists() and json.loads(file.read_text()).get("asked") == asked):
            file.unlink(missing_ok=True)
            command = [sys.executable, "-m", "gossim", *self.arguments]
            command += ["--out", str(out), "--jobs", "1", "--force"]
            process = subprocess.Popen(command, cwd=ROOT / "scenarios")
            _, status, usage = os.wait4(process.pid, 0)
            if status:
                sys.exit(f"{self.folder} failed")
            file.write_text(json.dumps({"processor_s": usage.ru_utime + usage.ru_stime, "asked": asked}))
        return json.loads(file.read_text())["processor_s"]

    def results(self) -> gossim.Results:
        self.processor_s()
        return gossim.Results.open(RUNS / self.folder)

    def sentence(self) -> str:
        processor_s = self.processor_s()
        duration = f"{processor_s:.0f} s" if processor_s < 100 else f"{processor_s / 60:.0f} min"
        return f"`{shlex.join(['gossim', *self.arguments])}` takes {duration}."


@dataclass(frozen=True)
class Entry:
    """The entry of one scenario in gallery.toml, which describes the keys."""

    name: str
    result: str
    options: Sequence[str] = ()
    ablation: Sequence[str] = ()
    panels: Sequence[Mapping[str, Any]] = ()
    figure: str | None = None
    arms: Sequence[str] | None = None
    baseline: str | None = None
    better: Sequence[Sequence[str]] = ()
    unresolved: Sequence[Sequence[str]] = ()

    def check(self, results: gossim.Results) -> None:
        """Exit unless the run's verdicts are those that the text relies on."""
        for expected, pairs in (("better", self.better), ("unresolved", self.unresolved)):
            for arm, reference in pairs:
                outcome = results.standings(reference).loc[arm, "outcome"]
                if outcome != expected:
                    sys.exit(f"{self.name}: {arm} against {reference} is {outcome}, not {expected}")

    def check_held(self, results: gossim.Results) -> None:
        """Exit if a target that must hold for three probes changes the winner of a pair that the text compares."""
        held = replace(results, scenario=results.scenario.override({"target.hold_probes": 3}))
        medians_s = held.standings()["median"]
        changed = [pair for pair in self.better if medians_s[pair[0]] >= medians_s[pair[1]]]
        for arm, reference in self.unresolved:
            if held.standings(reference).loc[arm, "outcome"] != "unresolved":
                changed.append([arm, reference])
        if changed:
            sys.exit(f"{self.name}: the winner of {changed} changes with target.hold_probes = 3; set it")

    def target_sentence(self, results: gossim.Results) -> str:
        """State the target beside a trivial baseline. Exits if a classifier that meets it is not trained."""
        target = results.scenario.target
        assert target is not None
        probes = results.probes
        start = probes.query("time_s == 0")[target.measure].mean()
        template = f"a {target.measure.replace('_', ' ')} of {MEASURES[target.measure][1]}"
        baseline = self.baseline or f"The untrained model has {template.format(start)}."
        goal = f"The target is {template.format(target.goal)}"
        if target.hold_probes > 1:
            goal += f" in {target.hold_probes} consecutive evaluations"

        arrivals = per_seed(results)[["arm", "seed", "time_to_target_s"]]
        at_target = arrivals.rename(columns={"time_to_target_s": "time_s"}).merge(probes)
        accuracies = at_target["test_accuracy"].dropna()
        if accuracies.empty or target.measure == "test_accuracy":
            return f"{goal}. {baseline}"
        if accuracies.median() < TRAINED_ACCURACY:
            sys.exit(f"{self.name}: the accuracy at the target is only {accuracies.median():.0%}")
        return f"{goal}. At that loss, the accuracy is {accuracies.median():.0%}. {baseline}"

    def picture(self, results: gossim.Results) -> str | None:
        """Write the entry's figure, if it has one, and return the Markdown that shows it."""
        if self.panels:
            figure = panel_row(results, self.panels, self.arms or list(results.scenario.arms))
        elif self.figure:
            figure = results.plot(arms=self.arms, width=9, titled=False)[self.figure]
        else:
            return None
        write_picture(figure, self.name)
        return f"![{results.scenario.title}](gallery/{self.name}.png)"

    def section(self) -> str:
        """Return the entry's section of the page."""
        run = Run(self.name, self.name, self.options)
        results = run.results()
        self.check(results)
        numbers = placeholders(results)
        notes = []
        if "{to[" in self.result:
            self.check_held(results)
            notes.append(self.target_sentence(results))
        notes.append(run.sentence())
        if self.ablation:
            ablated = Run(f"{self.name}_ablation", self.name, self.ablation)
            numbers["ablated"] = placeholders(ablated.results())
            notes.append(f"The ablation {ablated.sentence()}")
        text = self.result.format(**numbers)
        parts = [f"### {self.name}", text, self.picture(results), " ".join(notes)]
        return "\n\n".join(filter(None, parts)) + "\n"


def placeholders(results: gossim.Results) -> dict[str, Any]:
    """Return the texts of a run's placeholders, by arm. They are the medians as the command prints them."""
    scores = compare_results(results).all_arms
    texts = {key: {arm: format_score(scores.median(arm, name)) for arm in scores.arms} for key, name in NUMBERS.items()}
    texts["own"] = {arm: format_score(scores.own(arm, "test_loss")) for arm in scores.arms}
    texts["accuracy"] = {arm: f"{format_score(100 * scores.median(arm, 'test_accuracy'))}%" for arm in scores.arms}

    texts |= {"to": {}, "missed": {}}
    for arm in scores.arms if scores.is_timed else ():
        time_s = scores.median(arm, scores.measure)
        if math.isfinite(time_s):
            texts["to"][arm] = results.scenario.format_time(time_s)
        else:
            texts["missed"][arm] = results.scenario.format_time(scores.median(arm, "time_s"))
    return texts


def write_picture(figure: Figure, name: str) -> None:
    """Write a figure in full colour. A palette would give the pale bands the colours of other arms."""
    figure.savefig(PICTURES / f"{name}.png", format="png", dpi=120, pil_kwargs={"optimize": True})


def write_front_page() -> None:
    """Write the pictures of the first run, of its timeline and of the guide to averaging, and the animation."""
    guide = (PAGE.parents[1] / "guides" / "averaging.md").read_text(encoding="utf-8")
    graphs = yaml.safe_load(guide.partition("# graphs.yaml")[2].partition("```")[0])
    write_picture(gossim.run(graphs).plot("overview"), "graphs")

    short = {"repeats": 1, "until.time_s": 20, "probe.every_s": 0.1}
    first_run = Run("straggler_first_run", "straggler", ()).results()
    write_picture(first_run.plot()["overview"], "overview")
    write_picture(Run("straggler_varied", "straggler", [VARIED]).results().plot("trends"), "trends")
    results = gossim.run(gossim.load("straggler").override(short))
    arms = ["gosgd_pull", "allreduce"]
    write_picture(results.plot(arms=arms, width=9, titled=False)["timeline"], "timeline")
    (PICTURES / "animation.html").write_text(animation_page(results, arms), encoding="utf-8")


def written_sections() -> dict[str, str]:
    """Return the sections of the page as it is, by scenario."""
    page = PAGE.read_text(encoding="utf-8") if PAGE.exists() else ""
    parts = re.split(r"(?m)^(?=##+ )", page)
    return {part.split()[1]: part.rstrip() + "\n" for part in parts if part.startswith("### ")}


def write_page(written: Mapping[str, Any], sections: Mapping[str, str]) -> None:
    """Fill the template of the page with the sections, the recipes, and the sum of the commands' durations."""
    parts = {
        part: "\n".join(sections[name] for name in written[part] if name in sections) for part in ("lessons", "results")
    }
    durations = re.findall(r"` takes (\d+) (s|min)\.", "".join(parts.values()))
    minutes = sum(int(count) / (60 if unit == "s" else 1) for count, unit in durations)
    recipes = "\n".join(f"| `{name}` | {text} |" for name, text in written["recipes"].items())
    PAGE.write_text(written["page"].format(**parts, recipes=recipes, minutes=minutes), encoding="utf-8")


def main() -> None:
    written = tomllib.loads(Path(__file__).with_suffix(".toml").read_text(encoding="utf-8"))
    entries = written["lessons"] | written["results"]
    known = [FRONT_PAGE, *entries]
    parser = argparse.ArgumentParser(description="Write docs/findings/gallery.md and its figures.")
    parser.add_argument("names", nargs="*", metavar="NAME", help="the entries to write again (default: all)")
    names = parser.parse_args().names or known
    if unknown := [name for name in names if name not in known]:
        parser.error(f"no entry {', '.join(unknown)}; there are {', '.join(known)}")
    sections = written_sections()
    if absent := [name for name in entries if name not in sections and name not in names]:
        parser.error(f"{PAGE.name} has no section yet for {', '.join(absent)}; add these names")
    PICTURES.mkdir(exist_ok=True)
    for name in names:
        if name == FRONT_PAGE:
            write_front_page()
        else:
            sections[name] = Entry(name, **entries[name]).section()
        write_page(written, sections)


if __name__ == "__main__":
    main()
