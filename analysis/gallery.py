"""Run the bundled scenarios and write docs/gallery.md with its figures: `make gallery`.

`python analysis/gallery.py NAME...` replaces only the sections of these scenarios, and the introduction. A run in
runs/gallery is reused while its command and scenario are the same; delete it after changing gossim. The descriptions
are templates in gallery.toml. `lora_finetuning` needs the extra `lora`.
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
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from matplotlib.figure import Figure

import gossim
from gossim.report import animation_page

ROOT = Path(__file__).resolve().parent.parent
RUNS, PICTURES, PAGE = (
    ROOT / "runs" / "gallery",
    ROOT / "docs" / "gallery",
    ROOT / "docs" / "gallery.md",
)

HEAD = """# Gallery

Every scenario that comes with gossim. `gossim new NAME` copies one, with a comment on what to look at.

**Times** are simulated seconds to the scenario's target, including [the final average](comparing.md#the-final-average),
as medians over the seeds. The first probe that meets the target counts, which favours a noisy loss, such as that of
`allreduce` at a high learning rate. *Unresolved* is the [verdict](comparing.md#verdicts) on a difference that the seeds
do not support. Final values, such as losses, and the curves are means over the seeds. The duration of each command is
processor time with `--jobs 1` on a shared x86-64 server. `make gallery` writes this page.

**Learning rates** are tuned for each arm, unless a scenario follows a source's settings, or its entry or comment says
otherwise. Each is the fastest to the target on at least three seeds that the scenario does not use, inside a grid with
steps of about 1.4. If no rate reaches the target, the final training loss decides. Other hyperparameters, such as
periods and push probabilities, are not tuned; for that, see [the ranking](ranking.md). After you change a scenario,
`gossim tune NAME --controls` tunes its arms again.

**Controls** are arms with the stated cause removed. In `no_messages`, all workers train alone and average once at the
end, which shows whether the task needs communication. From `bursty_stragglers` to `crash_and_return`, the entries with
this arm train an MLP on digits with batches of two, and each worker has its own mixture of the classes, drawn from
Dirichlet(0.5). All these tasks are small, so measure your own model before you choose an algorithm.
"""

NUMBERS = {
    "loss": ("test_loss", "{:.2f}"),
    "train": ("train_loss", "{:.2f}"),
    "accuracy": ("test_accuracy", "{:.0%}"),
    "percent": ("test_accuracy", "{:.1%}"),
    "time": ("time_s", "{:.1f}"),
    "goodput": ("goodput", "{:.1%}"),
    "own": ("own_test_loss", "{:.2f}"),
    "distance": ("consensus_distance", "{:.3g}"),
    "error": ("mean_error", "{:,.0f}"),
    "sent": ("megabytes_sent", "{:.1f} MB"),
    "steps": ("gradient_steps", "{:,.0f}"),
}
"""The placeholders for final values, each with its summary column and its number format."""


@dataclass(frozen=True)
class Entry:
    """The entry of one scenario in gallery.toml, which describes the keys."""

    name: str
    result: str
    figure: str = "loss"
    arms: Sequence[str] | None = None
    command: str = "run"
    options: Sequence[str] = ()
    better: Sequence[Sequence[str]] = ()
    unresolved: Sequence[Sequence[str]] = ()

    @property
    def arguments(self) -> list[str]:
        return [self.command, self.name, *self.options]

    def cost(self) -> dict[str, Any]:
        """Return the CPU time and peak memory of the command. Runs it unless its results already exist."""
        out, file = RUNS / self.name, RUNS / f"{self.name}.json"
        lines = (ROOT / "scenarios" / f"{self.name}.yaml").read_text(encoding="utf-8").splitlines()
        asked = [*self.arguments, *(line for line in lines if not line.startswith("#"))]
        if not (out.exists() and file.exists() and json.loads(file.read_text()).get("asked") == asked):
            file.unlink(missing_ok=True)
            arguments = [*self.arguments, "--out", str(out), "--jobs", "1", "--force"]
            process = subprocess.Popen(
                [sys.executable, "-m", "gossim", *arguments], cwd=ROOT / "scenarios"
            )
            _, status, usage = os.wait4(process.pid, 0)
            if status:
                sys.exit(f"{self.name} failed")
            peak = usage.ru_maxrss * (1 if sys.platform == "darwin" else 1024)
            cost = {"processor_s": usage.ru_utime + usage.ru_stime, "memory_bytes": peak}
            file.write_text(json.dumps(cost | {"asked": asked}))
        return json.loads(file.read_text())

    def check(self, results: gossim.Results) -> None:
        """Exit unless the run's verdicts are those that the description relies on."""
        for expected, pairs in (("better", self.better), ("unresolved", self.unresolved)):
            for arm, reference in pairs:
                if (outcome := results.standings(reference).loc[arm, "outcome"]) != expected:
                    sys.exit(
                        f"{self.name}: {arm} against {reference} is {outcome}, not {expected}; correct the entry"
                    )

    def section(self) -> str:
        """Write the scenario's figure and return its section of the page."""
        cost, out, numbers = self.cost(), RUNS / self.name, {}
        if self.command == "sweep":
            sweep = gossim.sweep(
                out / "sweep.yaml", out=out
            )  # only reads, because all points have finished
            title, figures = sweep.scenario.title, sweep.plot()
        else:
            results = gossim.Results.open(out)
            self.check(results)
            title, figures, numbers = (
                results.scenario.title,
                results.plot(arms=self.arms),
                placeholders(results),
            )
        write_picture(figures[self.figure], self.name)
        seconds = cost["processor_s"]
        duration = f"{seconds:.0f} s" if seconds < 100 else f"{seconds / 60:.0f} min"
        return (
            f"## {self.name}\n\n![{title}](gallery/{self.name}.png)\n\n"
            f"{self.result.format(**numbers, memory_gb=cost['memory_bytes'] / 1e9)}\n\n"
            f"`{shlex.join(['gossim', *self.arguments])}` takes {duration}.\n"
        )


def placeholders(results: gossim.Results) -> dict[str, Any]:
    """Return the texts of a run's placeholders, by arm."""
    summary = results.summary()
    summary["megabytes_sent"] = summary["bytes_sent"] / 1e6
    texts = {
        key: summary[name].dropna().map(form.format)
        for key, (name, form) in NUMBERS.items()
        if name in summary
    }
    if not results.scenario.target:
        return texts
    to = median_times(results)
    held = median_times(replace(results, scenario=results.scenario.override({"target.hold_probes": 3})))
    missed = {arm: f"{time_s:.0f} s" for arm, time_s in summary["time_s"].items() if arm not in to}
    return {**texts, "to": to, "held": held, "missed": missed}


def median_times(results: gossim.Results) -> dict[str, str]:
    """Return the median time to the model of each arm whose median seed reaches the target."""
    times = results.standings().query("measure == 'time_to_model_s'")["median"]
    return {
        arm: f"{time_s:.{int(time_s < 9.95)}f} s"
        for arm, time_s in times.items()
        if math.isfinite(time_s)
    }


def write_picture(figure: Figure, name: str) -> None:
    """Write a figure in full colour. A palette would give the pale bands the colours of other arms."""
    figure.savefig(PICTURES / f"{name}.png", format="png", dpi=90, pil_kwargs={"optimize": True})


def write_front_page() -> None:
    """Write the timeline figure and the animation that the README shows."""
    first = gossim.load("straggler").override({"repeats": 1, "until.time_s": 20, "probe.every_s": 0.1})
    results, arms = gossim.run(first), ["gosgd_push", "allreduce"]
    write_picture(results.plot(arms=arms, titled=False)["timeline"], "timeline")
    (PICTURES / "animation.html").write_text(animation_page(results, arms), encoding="utf-8")


def main() -> None:
    written = tomllib.loads(Path(__file__).with_suffix(".toml").read_text(encoding="utf-8"))
    parser = argparse.ArgumentParser(description="Write docs/gallery.md and its figures.")
    parser.add_argument(
        "names", nargs="*", metavar="NAME", help="the entries to write again (default: all)"
    )
    names = parser.parse_args().names or list(written)
    if unknown := [name for name in names if name not in written]:
        parser.error(f"no entry {', '.join(unknown)}; there are {', '.join(written)}")
    page = PAGE.read_text(encoding="utf-8") if PAGE.exists() else ""
    sections = {text.split()[1]: text.rstrip() + "\n" for text in re.split(r"(?m)^(?=## )", page)[1:]}
    if absent := [name for name in written if name not in sections and name not in names]:
        parser.error(f"{PAGE.name} has no section yet for {', '.join(absent)}; add these names")
    PICTURES.mkdir(exist_ok=True)
    if "straggler" in names:
        write_front_page()
    for name in names:
        sections[name] = Entry(name, **written[name]).section()
        PAGE.write_text(
            "\n".join([HEAD, *(sections[each] for each in written if each in sections)]),
            encoding="utf-8",
        )


if __name__ == "__main__":
    main()
