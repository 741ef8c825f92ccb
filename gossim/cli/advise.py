"""`gossim advise`: compare algorithms on a user's cluster."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Any

import typer

from ..base.errors import printable
from ..base.process.console import new_console, show_table, show_warnings
from .log_options import (
    LOG,
    Clock,
    Column,
    DropAbove,
    Pattern,
    StepsPerRow,
    Subtract,
    Unit,
    WarmUp,
    Where,
    WorkerColumn,
)
from .options import Changes, Details, Jobs, Quiet, parse_set_option, permit_imports

STEPS = "Step times (required: a log or a trace as FILE, or both of these)"
LINKS = "Links (required: --latency and --bandwidth, --network, or --places)"
MODEL = "Model (required: --model-size, or --model and --data)"


def _option(metavar: str, text: str, group: str | None = None, **kwargs: Any) -> Any:
    return typer.Option(metavar=metavar, help=text, rich_help_panel=group, **kwargs)


Files = Annotated[
    list[Path] | None,
    typer.Argument(
        metavar="[FILE]…",
        help="Logs of step times, profiler traces, the output of ping, iperf3 or nccl-tests, and a scenario.",
    ),
]


def advise_command(
    files: Files = None,
    step_time: Annotated[
        str | None, _option("TIME", "Time per step, e.g. 120ms or 3.5it/s, instead of a file.", STEPS)
    ] = None,
    workers: Annotated[int | None, _option("M", "Number of workers, if no file states it.", STEPS, min=2)] = None,
    latency: Annotated[
        list[str] | None,
        _option(
            "TIME|FILE",
            "One-way latency, e.g. 1ms, a matrix, or the output of ping. With --places: within=5us,between=40ms.",
            LINKS,
        ),
    ] = None,
    bandwidth: Annotated[
        list[str] | None,
        _option(
            "RATE|FILE",
            "Bandwidth, e.g. 1Gbit/s, a matrix, or the output of iperf3. With --places: "
            "within=400Gbit/s,between=10Gbit/s.",
            LINKS,
        ),
    ] = None,
    network: Annotated[
        list[Path] | None,
        _option("FILE", "Fit latency and bandwidth to the output of nccl-tests or gossim.measure.", LINKS),
    ] = None,
    places: Annotated[
        str | None,
        _option("P=N,…", "Workers per location, e.g. us=4,europe=4. Links default to those of a cloud.", LINKS),
    ] = None,
    model: Annotated[
        str | None, _option("NAME", "Model to train, e.g. logistic, module:Net, '{name: mlp, hidden: [64]}'.", MODEL)
    ] = None,
    data: Annotated[
        str | None, _option("NAME|FILE", "Training data, e.g. digits, mine.npz, module:function.", MODEL)
    ] = None,
    batch_size: Annotated[int | None, _option("N", "Batch size per worker  [default: 32]", MODEL)] = None,
    model_size: Annotated[
        str | None, _option("SIZE", "Size of the real model's parameters, e.g. 500MB.", MODEL)
    ] = None,
    message_bits: Annotated[
        int | None,
        _option("16|32", ("Bits per parameter in --model-size. Use 16 if you already send 16-bit numbers."), MODEL),
    ] = None,
    optimizer: Annotated[
        str | None, _option("NAME", "Your optimizer, e.g. adamw, '{name: sgd, momentum: 0.9}'  [default: sgd]", MODEL)
    ] = None,
    price: Annotated[str | None, _option("AMOUNT", "Price per worker and hour, e.g. 2.5EUR or '$2.49/hr'.")] = None,
    column: Column = None,
    clock: Clock = None,
    worker: WorkerColumn = None,
    unit: Unit = None,
    pattern: Pattern = None,
    where: Where = None,
    steps_per_row: StepsPerRow = None,
    subtract: Subtract = None,
    warm_up: WarmUp = None,
    drop_above: DropAbove = None,
    independent: Annotated[
        bool,
        typer.Option(
            "--independent", help="Draw each worker's step times from the whole log at random.", rich_help_panel=LOG
        ),
    ] = False,
    changes: Changes = [],  # noqa: B006 (typer reads it and never changes it)
    what_if: Annotated[list[str], _option("KEY=VALUE", "Also evaluate this change; *= multiplies.")] = [],  # noqa: B006
    seeds: Annotated[
        int | None,
        _option(
            "N",
            ("Number of seeds for the final runs  [default: 10; fewer if the cluster is large or not random]"),
            min=3,
        ),
    ] = None,
    minutes: Annotated[
        float, _option("N", "Time budget. If training would take longer, report timing only.", min=0)
    ] = 10,
    out: Annotated[Path, _option("DIR", "Output directory.")] = Path("runs/advice"),
    jobs: Jobs = None,
    force: Annotated[bool, typer.Option("--force", help="Overwrite the advice in the output directory.")] = False,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Show how the input is understood, and stop.")] = False,
    details: Details = False,
    quiet: Quiet = False,
) -> None:
    r"""Compare algorithms by training time and cost on your cluster.

    Three inputs are required: the step times, the links and the model. Each can come from a file, from the options
    below, or from a scenario.

    Examples:
        gossim advise --step-time 120ms --workers 4 --latency 0.1ms \
            --bandwidth 10Gbit/s --model-size 100MB
        gossim advise steps.csv --latency 1ms --bandwidth 1Gbit/s \
            --model logistic --data digits --dry-run
    """
    arguments = dict(locals())
    from ..decide.advice.inputs.options import Options
    from ..decide.advice.inputs.parse import ask
    from ..readers.hints import OPTIONS

    permit_imports()
    given = {name: arguments[name] for name in Options.__annotations__ if name in arguments}
    options = Options(**given | {"files": files or []}, overrides=parse_set_option(changes), format_hint=OPTIONS)
    changed = parse_set_option(what_if, "--what-if")
    request = ask(options, out, changed, seeds)
    if (details or dry_run) and not quiet:
        print(request.understood.text(warnings=False), end="\n\n", flush=True)
    show_warnings([*map(printable, request.understood.warnings)], quiet)
    if dry_run:
        return
    from ..analysis.text.rendering import terminal_table
    from ..decide.advice.answer import as_lists
    from ..decide.advice.give import give_advice

    request.save()
    answer = give_advice(
        request, out, what_if=changed, seeds=seeds, minutes=minutes, jobs=jobs, force=force, quiet=quiet
    )
    console = new_console(quiet=quiet, highlight=False)
    if not details:
        console.print(answer.brief(console.width), markup=False, soft_wrap=True)
        console.print(f"Report: {out / 'report.html'}    All methods: --details", markup=False, soft_wrap=True)
        return
    console.print("\n".join(["", *answer.lead(), ""]), markup=False, soft_wrap=True)
    for table in reversed(answer.tables()):  # the one that decides comes first
        show_table(console, terminal_table(table))
    files_written = f"report and method: {out / 'report.html'}; scenario to edit and run: {out / 'scenario.yaml'}"
    console.print(f"\n{as_lists(answer.remarks())}\n\n{files_written}", markup=False, soft_wrap=True)
