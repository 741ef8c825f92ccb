"""The entry point: registers the commands, and converts errors to messages and exit statuses."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from typing import Annotated, Any

import typer

from .._version import __version__
from ..base.errors import InputError, RunError, ScenarioError, printable
from ..base.formatting import once_per_cause
from ..base.process.call_cache import one_call
from ..base.process.command_line import declare_own_arguments
from ..base.process.console import configure_streams, new_console
from ..base.process.gc_control import reduce_gc_frequency
from ..base.process.signals import raise_if_interrupted
from .advise import advise_command
from .backend_choice import follow_rank_0
from .calibrate import calibrate_command
from .doctor import doctor_command
from .help_pages import MainHelp
from .import_ import import_command
from .lab import lab_command
from .list_ import list_command
from .map_ import map_command
from .merge import merge_command
from .mistakes import Command, reject_as_command
from .new import new_command
from .options import INTERRUPTED
from .plot import plot_command
from .rank import rank_command
from .report import report_command
from .reproduce import reproduce_command
from .run import run_command
from .shutdown import handle_signals
from .sweep import sweep_command
from .trace import trace_command
from .tune import tune_command
from .validate import validate_command
from .weights import weights_command


class _Commands(MainHelp):
    def resolve_command(self, ctx: Any, args: list[str]) -> Any:
        if args[0] not in self.commands and not ctx.resilient_parsing:
            reject_as_command(args[0])
        return super().resolve_command(ctx, args)

    def invoke(self, ctx: Any) -> Any:
        try:
            return super().invoke(ctx)
        except KeyboardInterrupt:  # typer would exit without a message
            _print_error("[bold]interrupted[/]")
            raise typer.Exit(INTERRUPTED) from None
        except ValueError as error:
            raise_if_interrupted(error)
            raise


app = typer.Typer(
    cls=_Commands,
    help="Simulate distributed SGD, decentralized or synchronous, with stragglers, slow links and failures.",
    no_args_is_help=True,
    rich_markup_mode=None,
    pretty_exceptions_enable=False,
)
COMMANDS: dict[str, list[Callable[..., None]]] = {
    "Start": [run_command, new_command, list_command, validate_command, lab_command],
    "Compare": [
        tune_command,
        map_command,
        rank_command,
        advise_command,
        sweep_command,
        merge_command,
        reproduce_command,
    ],
    "Inspect": [plot_command, report_command, trace_command, weights_command],
    "Measure": [import_command, calibrate_command, doctor_command],
}
"""The commands, in the groups and the order of `gossim --help`."""

for group, commands in COMMANDS.items():
    for command in commands:
        app.command(command.__name__.removesuffix("_command"), cls=Command, rich_help_panel=group)(command)


def _show_version(requested: bool) -> None:
    if requested:
        print(f"gossim {__version__}")
        raise typer.Exit


@app.callback()
def _global_options(
    version: Annotated[
        bool, typer.Option("--version", callback=_show_version, help="Show the version and exit.")
    ] = False,
) -> None:
    """Handle the options that precede the command."""


def _print_error(label: str, error: Exception | None = None) -> None:
    """Print a label and, optionally, an error to standard error."""
    from rich.text import Text

    text = Text.from_markup(label)
    if error:
        message = once_per_cause(printable(str(error)))
        text.append(f" {message}")  # as markup, even escaped, a pattern would lose the backslash of `\[`
    new_console(stderr=True, soft_wrap=True, highlight=False).print(text)


def _print_remedy(error: InputError) -> None:
    """If only an unreliable cluster is in the way, print the options that make the scenario run."""
    if not isinstance(error, ScenarioError) or error.data is None:
        return
    from .unreliable import remedy  # imports the simulator

    if text := remedy(error.data, sys.argv[1:]):
        print(printable(text), file=sys.stderr)


def main() -> None:
    """Run the `gossim` command. Exit status: 0 on success, 1 on failure, 2 for invalid input, 130 if interrupted."""
    configure_streams()
    handle_signals()
    reduce_gc_frequency()

    try:
        with one_call():
            declare_own_arguments(sys.argv[1:])
            if follow_rank_0(sys.argv[1:]):
                return
            app()
    except InputError as error:
        _print_error("[bold red]error:[/]", error)
        _print_remedy(error)
        sys.exit(2)
    except RunError as error:
        _print_error("[bold red]failed:[/]", error)
        sys.exit(1)
    except MemoryError:
        _print_error("[bold red]failed:[/] out of memory; use smaller inputs, or allow the process more memory")
        sys.exit(1)
    except (KeyboardInterrupt, typer.Abort):
        _print_error("[bold]interrupted[/]")
        sys.exit(INTERRUPTED)
    except BrokenPipeError:
        # The reader of our output, such as `head`, has exited. Redirect stdout so that the final flush cannot fail.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        sys.exit(1)
    except OSError as error:
        _print_error("[bold red]failed:[/]", error)
        sys.exit(1)


if __name__ == "__main__":
    main()
