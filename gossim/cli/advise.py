"""`gossim advise`."""

from __future__ import annotations

import hashlib
import re
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from ..errors import InputError
from ..process.console import new_console
from .options import Changes, Jobs, Quiet, permit_imports, set_values

if TYPE_CHECKING:
    from ..decide.advise import Advisor
    from ..decide.question import Question


MARK = "advice.txt"


def _option(metavar: str, text: str, **more: Any) -> Any:
    return typer.Option(metavar=metavar, help=text, **more)


Files = Annotated[
    list[Path] | None,
    typer.Argument(metavar="[FILE]…", help="Step times: a CSV file, or traces of torch's profiler. Also a scenario."),
]


def advise_command(
    files: Files = None,
    step_time: Annotated[str | None, _option("TIME", "Without a file: the time of a step, e.g. 120ms.")] = None,
    workers: Annotated[int | None, _option("M", "Without a file: the number of machines.", min=2)] = None,
    latency: Annotated[str | None, _option("TIME|CSV", "One way, e.g. 1ms, or a matrix.")] = None,
    bandwidth: Annotated[str | None, _option("RATE|CSV", "E.g. 1Gbit/s, or a matrix.")] = None,
    network: Annotated[Path | None, _option("CSV", "In place of both: the file of gossim.measure.")] = None,
    places: Annotated[str | None, _option("P=N,…", "In place of both: e.g. us=4,europe=4.")] = None,
    model: Annotated[str | None, _option("NAME", "E.g. logistic, module:Net, '{name: mlp, hidden: [64]}'.")] = None,
    data: Annotated[str | None, _option("NAME|FILE", "E.g. digits, mine.npz, module:function.")] = None,
    batch_size: Annotated[int | None, _option("N", "Samples in a step of one worker  [default: 32]")] = None,
    model_size: Annotated[str | None, _option("SIZE", "Of your real model, e.g. 500MB.")] = None,
    price: Annotated[str | None, _option("AMOUNT", "Of a worker for an hour, e.g. 2.5EUR.")] = None,
    changes: Changes = [],  # noqa: B006 (typer reads it and never changes it)
    what_if: Annotated[list[str], _option("KEY=VALUE", "Answer again with this change; *= multiplies.")] = [],  # noqa: B006
    seeds: Annotated[int, _option("N", "Seeds of the final runs.", min=3)] = 10,
    minutes: Annotated[float, _option("N", "If learning would take longer, only the clock answers.", min=0)] = 10,
    out: Annotated[Path, _option("DIR", "Where everything goes.")] = Path("runs/advice"),
    jobs: Jobs = None,
    force: Annotated[bool, typer.Option("--force", help="Replace the advice in that directory.")] = False,
    quiet: Quiet = False,
) -> None:
    """Say which algorithm trains soonest on your cluster, and at what cost."""
    from ..decide.advise import Advisor
    from ..decide.question import parsed

    permit_imports()
    _refuse_unclear({"step-time": step_time, "latency": latency, "bandwidth": bandwidth}, model_size)
    question, logs = _question(files or [])
    if (logs and step_time) or (network and (latency or bandwidth or places)):
        raise InputError("give step times in a file or by --step-time, and links by --network or by the other options")
    if network:
        question.calibrate(network)
    question.set_links("latency_s", latency)
    question.set_links("bandwidth_bytes_per_s", bandwidth)
    question.set_problem(model, data)
    stated = {
        "workers": workers,
        "compute.time_s": parsed(step_time),
        "network.places": parsed(places and f"{{{places.replace('=', ': ')}}}"),
        "network.message_bytes": parsed(model_size),
        "problem.batch_size": batch_size,
    }
    for key, value in (stated | _prices(price)).items():
        question.set(key, value)
    _complete(question, set_values(changes), logs, out)
    _answer(Advisor(question, out, seeds, minutes, jobs, force), set_values(what_if, "--what-if"), quiet)


def _refuse_unclear(amounts: dict[str, str | None], model_size: str | None) -> None:
    """Refuse numbers that are seldom meant in seconds and bytes."""
    for option, text in amounts.items():
        if text and re.fullmatch(r"[1-9]\d{0,5}(\.\d*)?", text):
            raise InputError(
                f"--{option} {text}: needs a unit, as in {text}{'Mbit/s' if option == 'bandwidth' else 'ms'}"
            )
    if model_size and re.fullmatch(r"\d{1,3}(\.\d*)? ?[Bb]?", model_size):
        raise InputError(
            f"--model-size {model_size}: must be a size such as 500MB; 7 billion parameters of 2 bytes are 14GB"
        )


def _question(files: list[Path]) -> tuple[Question, list[Path]]:
    """Return what a scenario among the files says, and the other files."""
    from ..decide.question import Question
    from ..files.shipped import shipped_scenarios
    from ..scenario.yaml_file import read_scenario

    scenarios = [file for file in files if file.suffix in (".yaml", ".yml") or str(file) in shipped_scenarios()]
    sections = read_scenario(scenarios[0]) if scenarios else {}
    if len(scenarios) > 1 or not isinstance(sections, dict):
        raise InputError(f"{scenarios[-1]}: must be the only scenario, and a mapping of keys to values")
    assumed = [f"The arms of {scenarios[0]} are not used."] if sections.pop("arms", None) else []
    return Question({"title": "Which algorithm for this cluster?"} | sections, assumed), [
        f for f in files if f not in scenarios
    ]


def _prices(text: str | None) -> dict[str, Any]:
    if text is None:
        return {}
    if not (found := re.fullmatch(r"([^\d\s.,-]*) ?(\d*\.?\d+) ?([^\d\s.,/]*)(/h)?", text)):
        raise InputError(f"--price {text}: must be an amount with a decimal point, as in 2.5 or 2.5EUR")
    return {"prices.worker_per_hour": float(found[2]), "prices.currency": found[1] or found[3] or None}


def _complete(question: Question, changes: dict[str, Any], logs: list[Path], out: Path) -> None:
    """Add `--set` and the step times. These are stored under their digest, so that an earlier answer keeps its own."""
    from ..files.atomic import write_text
    from ..files.guards import path_errors
    from ..scenario.overrides import set_path

    with path_errors(out):
        if out.exists() and any(out.iterdir()) and not (out / MARK).exists():
            raise InputError(f"{out}: holds other files and no advice; choose another directory with --out")
    late = {key: changes.pop(key) for key in list(changes) if key.startswith("compute.stragglers.")}
    for key, value in changes.items():
        set_path(question.sections, key, value, "--set")
    steps = question.read_steps(logs) if logs else ""
    file = out / f"steps-{hashlib.sha256(steps.encode()).hexdigest()[:8]}.csv"
    question.set("compute.time_s", {"replay": str(file), "worker": "rank", "column": "seconds"} if steps else None)
    question.complete()
    for key, value in late.items():
        question.set(key, value)
    with path_errors(out):
        out.mkdir(parents=True, exist_ok=True)
        (out / MARK).touch()
        if steps:
            write_text(file, steps)


def _answer(advisor: Advisor, what_if: dict[str, Any], quiet: bool) -> None:
    from ..files.atomic import write_text
    from ..report.page import write_report
    from ..runner.progress_bars import StageProgress
    from .tables import show, terminal_table

    console, notes = (new_console(stderr=each, quiet=quiet, highlight=False, markup=not each) for each in (False, True))
    advisor.say, advisor.bars = notes.print, lambda scenario: StageProgress(scenario, notes)
    answer, out = advisor.answer(what_if), advisor.out
    said = "\n".join(["Assumed:", *(f"- {each}" for each in answer.assumed), "", *answer.sentences(), ""])
    write_text(out / MARK, f"{answer.table().frame().to_string()}\n{answer.table().caption}\n\n{said}")
    write_report(answer.now.results, out / "report.html", answer.html())
    show(console, terminal_table(answer.table()))
    console.print(
        f"{said}\npage: {out / 'report.html'}; to edit and run: {out / 'scenario.yaml'}", markup=False, soft_wrap=True
    )
