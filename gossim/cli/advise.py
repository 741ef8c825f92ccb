"""`gossim advise`: compare algorithms on a user's cluster."""

from __future__ import annotations

import hashlib
import re
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from ..errors import InputError
from ..process.console import new_console
from .options import Changes, Jobs, Quiet, parse_set_option, permit_imports

if TYPE_CHECKING:
    from ..decide.advise import Advisor
    from ..decide.question import Question


ADVICE_FILE = "advice.txt"
"""The advice as text. Its presence also identifies a directory that this command may write to."""

SEEDS = 10


def _option(metavar: str, text: str, **kwargs: Any) -> Any:
    return typer.Option(metavar=metavar, help=text, **kwargs)


Files = Annotated[
    list[Path] | None,
    typer.Argument(
        metavar="[FILE]…", help="Step times (CSV files or PyTorch profiler traces) and, optionally, a scenario."
    ),
]


def advise_command(
    files: Files = None,
    step_time: Annotated[str | None, _option("TIME", "Time per gradient step, e.g. 120ms, instead of a file.")] = None,
    workers: Annotated[int | None, _option("M", "Number of workers, if no file gives the step times.", min=2)] = None,
    latency: Annotated[str | None, _option("TIME|CSV", "One-way latency, e.g. 1ms, or a file with a matrix.")] = None,
    bandwidth: Annotated[str | None, _option("RATE|CSV", "Bandwidth, e.g. 1Gbit/s, or a file with a matrix.")] = None,
    network: Annotated[
        Path | None, _option("CSV", "Fit latency and bandwidth to the output of gossim.measure.")
    ] = None,
    places: Annotated[
        str | None, _option("P=N,…", "Workers per location, e.g. us=4,europe=4. Sets latency and bandwidth.")
    ] = None,
    model: Annotated[
        str | None, _option("NAME", "Model to train, e.g. logistic, module:Net, '{name: mlp, hidden: [64]}'.")
    ] = None,
    data: Annotated[str | None, _option("NAME|FILE", "Training data, e.g. digits, mine.npz, module:function.")] = None,
    batch_size: Annotated[int | None, _option("N", "Batch size per worker  [default: 32]")] = None,
    model_size: Annotated[str | None, _option("SIZE", "Size of the real model's parameters, e.g. 500MB.")] = None,
    price: Annotated[str | None, _option("AMOUNT", "Price per worker and hour, e.g. 2.5EUR.")] = None,
    changes: Changes = [],  # noqa: B006 (typer reads it and never changes it)
    what_if: Annotated[list[str], _option("KEY=VALUE", "Also evaluate this change; *= multiplies.")] = [],  # noqa: B006
    seeds: Annotated[
        int | None, _option("N", "Number of seeds for the final runs  [default: 10, or fewer for many workers]", min=3)
    ] = None,
    minutes: Annotated[
        float, _option("N", "Time budget. If training would take longer, report timing only.", min=0)
    ] = 10,
    out: Annotated[Path, _option("DIR", "Output directory.")] = Path("runs/advice"),
    jobs: Jobs = None,
    force: Annotated[bool, typer.Option("--force", help="Overwrite the advice in the output directory.")] = False,
    quiet: Quiet = False,
) -> None:
    """Compare algorithms by training time and cost on your cluster."""
    from ..decide.advise import Advisor
    from ..decide.question import parse_yaml

    permit_imports()
    _require_units({"step-time": step_time, "latency": latency, "bandwidth": bandwidth}, model_size)
    question, logs = _question(files or [])
    if (logs and step_time) or (network and (latency or bandwidth or places)):
        raise InputError(
            "conflicting options: give either a file of step times or --step-time, "
            "and either --network or --latency, --bandwidth and --places"
        )
    if network:
        question.calibrate(network)
    question.set_links("latency_s", latency)
    question.set_links("bandwidth_bytes_per_s", bandwidth)
    question.set_problem(model, data)
    stated = {
        "workers": workers,
        "compute.time_s": parse_yaml(step_time),
        "network.places": parse_yaml(places and f"{{{places.replace('=', ': ')}}}"),
        "network.message_bytes": parse_yaml(model_size),
        "problem.batch_size": batch_size,
    }
    for key, value in (stated | _prices(price)).items():
        question.set(key, value)
    _complete(question, parse_set_option(changes), logs, out)
    advisor = Advisor(question, out, seeds or SEEDS, minutes, jobs, force, may_reduce_seeds=seeds is None)
    _answer(advisor, parse_set_option(what_if, "--what-if"), quiet)


def _require_units(quantities: dict[str, str | None], model_size: str | None) -> None:
    """Reject values that would be read as seconds or bytes, but were probably meant in another unit."""
    for option, text in quantities.items():
        if text and re.fullmatch(r"[1-9]\d{0,5}(\.\d*)?", text):
            raise InputError(
                f"--{option} {text}: needs a unit, as in {text}{'Mbit/s' if option == 'bandwidth' else 'ms'}"
            )
    if model_size and re.fullmatch(r"\d{1,3}(\.\d*)? ?[Bb]?", model_size):
        raise InputError(
            f"--model-size {model_size}: must be a size such as 500MB; 7 billion parameters of 2 bytes are 14GB"
        )


def _question(files: list[Path]) -> tuple[Question, list[Path]]:
    """Return a question based on the scenario among `files`, if there is one, and the remaining files."""
    from ..decide.question import Question
    from ..files.shipped import shipped_scenarios
    from ..scenario.yaml_file import read_scenario

    scenarios = [file for file in files if file.suffix in (".yaml", ".yml") or str(file) in shipped_scenarios()]
    sections = read_scenario(scenarios[0]) if scenarios else {}
    if len(scenarios) > 1 or not isinstance(sections, dict):
        raise InputError(f"{scenarios[-1]}: give at most one scenario, which must be a mapping of keys to values")
    assumed = [f"The arms of {scenarios[0]} are not used."] if sections.pop("arms", None) else []
    return Question({"title": "Which algorithm for this cluster?"} | sections, assumed), [
        f for f in files if f not in scenarios
    ]


def _prices(text: str | None) -> dict[str, Any]:
    """Parse the value of `--price` into scenario keys."""
    if text is None:
        return {}
    if not (match := re.fullmatch(r"([^\d\s.,-]*) ?(\d*\.?\d+) ?([^\d\s.,/]*)(/h)?", text)):
        raise InputError(f"--price {text}: must be an amount with a decimal point, as in 2.5 or 2.5EUR")
    return {"prices.worker_per_hour": float(match[2]), "prices.currency": match[1] or match[3] or None}


def _complete(question: Question, changes: dict[str, Any], logs: list[Path], out: Path) -> None:
    """Apply `--set`, the step times and the defaults to the question, and create the output directory.

    The step times are stored under their digest, so that they do not overwrite those of an earlier answer.
    """
    from ..files.atomic import write_text
    from ..files.guards import path_errors
    from ..scenario.overrides import set_path

    with path_errors(out):
        if out.exists() and any(out.iterdir()) and not (out / ADVICE_FILE).exists():
            raise InputError(f"{out}: is not empty and contains no advice; choose another directory with --out")
    straggler_changes = {key: changes.pop(key) for key in list(changes) if key.startswith("compute.stragglers.")}
    for key, value in changes.items():
        set_path(question.sections, key, value, "--set")
    steps = question.read_steps(logs) if logs else ""
    file = out / f"steps-{hashlib.sha256(steps.encode()).hexdigest()[:8]}.csv"
    question.set("compute.time_s", {"replay": str(file), "worker": "rank", "column": "seconds"} if steps else None)
    question.complete()
    for key, value in straggler_changes.items():
        question.set(key, value)
    with path_errors(out):
        out.mkdir(parents=True, exist_ok=True)
        (out / ADVICE_FILE).touch()
        if steps:
            write_text(file, steps)


def _answer(advisor: Advisor, what_if: dict[str, Any], quiet: bool) -> None:
    """Run the advisor, write the advice as text and HTML, and print it."""
    from ..files.atomic import write_text
    from ..report.page import write_report
    from ..runner.progress_bars import StageProgress
    from .tables import show, terminal_table

    console, notes = (
        new_console(stderr=stderr, quiet=quiet, highlight=False, markup=not stderr) for stderr in (False, True)
    )
    advisor.on_stage, advisor.bars = notes.print, lambda scenario: StageProgress(scenario, notes)
    answer, out = advisor.answer(what_if), advisor.out
    text = "\n".join(["Assumptions:", *(f"- {note}" for note in answer.assumed), "", *answer.sentences(), ""])
    write_text(out / ADVICE_FILE, f"{answer.table().frame().to_string()}\n{answer.table().caption}\n\n{text}")
    write_report(answer.now.results, out / "report.html", answer.html())
    show(console, terminal_table(answer.table()))
    console.print(
        f"{text}\nreport: {out / 'report.html'}; scenario to edit and run: {out / 'scenario.yaml'}",
        markup=False,
        soft_wrap=True,
    )
