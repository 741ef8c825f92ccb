"""`gossim lab`: explore a scenario interactively in the browser."""

from __future__ import annotations

import threading
import webbrowser
from pathlib import Path
from typing import Annotated

import typer

from ..base.process.console import show_warnings
from .options import Changes, OptionalScenario, Quiet, parse_set_option, permit_imports


def lab_command(
    scenario: OptionalScenario = None,
    changes: Changes = [],  # noqa: B006 (typer reads it and never changes it)
    port: Annotated[
        int, typer.Option(metavar="N", min=0, max=65535, help="Port to listen on; 0 selects a free one.")
    ] = 5006,
    no_open: Annotated[bool, typer.Option("--no-open", help="Do not open a browser.")] = False,
    quiet: Quiet = False,
) -> None:
    """Open the playground, or watch a scenario in it.

    The page has a race between all-reduce and gossip, and seven lessons. It is served only to this machine. Without a
    scenario, --set applies to the scenario averaging.

    Examples:
        gossim lab
        gossim lab straggler
    """
    permit_imports()
    from ..interactive.local_engine import DEFAULT_SCENARIO, LocalEngine
    from ..interactive.server import LabServer
    from ..scenario.sources import load

    loaded = None
    if scenario or changes:
        scenario = scenario or Path(DEFAULT_SCENARIO)
        loaded = load(scenario)
        if overrides := parse_set_option(changes):
            loaded = loaded.override(overrides, source=f"{scenario} with {', '.join(overrides)}")
        show_warnings(loaded.warnings, quiet)
    with LabServer(LocalEngine(loaded), port) as server:
        print(f"{server.url} (press Ctrl-C to stop)", flush=True)
        if not no_open:
            threading.Thread(target=webbrowser.open, args=(server.url,), daemon=True).start()  # it may block
        server.serve_forever()
