"""The page, with sliders on the left and figures on the right, made with Panel for a browser or a notebook.

Unlike marimo and Voilà, Panel serves one object both from a terminal and in Jupyter. It is large, so it is optional.
"""

from __future__ import annotations

import asyncio
import html
import signal
from contextlib import suppress
from functools import partial
from importlib.resources import files
from pathlib import Path
from typing import TYPE_CHECKING, Any

from rich.console import Console

from ..errors import InputError
from ..scenario.scenario import Scenario, load
from .preview import LONGER_S, Cancellable, first_arms, measured_budget_s, outcome
from .sliders import sliders

if TYPE_CHECKING:
    import panel

HOST = "127.0.0.1"

PATIENCE_MS = 600_000
"""How long the page waits for a slow browser. A later one would get style sheets from the internet."""

PAUSE_S = 0.3
"""Seconds in which the first figures reach the browser, before the longer run takes the processor."""

NARROW = 300
"""The width of the sliders in pixels."""

BESIDE = {"flex": f"0 0 {NARROW}px"}


def library() -> Any:
    """Import Panel with plotly. Raises InputError if it is not installed."""
    try:
        import panel
    except ImportError:
        raise InputError("gossim lab needs the package panel: pip install panel") from None
    panel.extension("plotly", inline=True)  # otherwise a notebook loads the scripts from the internet
    return panel


def lab_view(scenario: Scenario | str | Path) -> panel.viewable.Viewable:
    """Return the sliders and figures of a scenario, as an object that a notebook shows.

    Raises:
        InputError: If the extra `lab` is not installed.
        ScenarioError: If the scenario is invalid.
    """
    library()
    settings = scenario.trusted() if isinstance(scenario, Scenario) else load(scenario)
    return view(settings, measured_budget_s(settings))


def serve(scenario: Scenario, port: int, opened: bool) -> None:
    """Serve the page for this machine only, until Ctrl-C.

    Args:
        scenario: The scenario to show.
        port: The port; 0 for any free one.
        opened: Whether to open the page in a browser.

    Raises:
        InputError: If the extra `lab` is not installed, or the port is in use.
    """
    panel = library()
    panel.config.raw_css = [files("gossim.interactive").joinpath("page.css").read_text(encoding="utf-8")]
    interrupted = signal.getsignal(signal.SIGINT)
    budget_s: float
    try:
        server = panel.io.server.get_server(
            lambda: view(scenario, budget_s),
            port=port,
            address=HOST,
            title="gossim lab",
            start=False,
            show=False,
            unused_session_lifetime_milliseconds=PATIENCE_MS,
        )
    except OSError as error:
        raise InputError(f"--port {port}: cannot be used: {error.strerror or error}") from None
    signal.signal(signal.SIGINT, interrupted)  # the library's own handler would end the program as if it were done
    with Console(stderr=True).status("Measuring how long a run takes"):
        budget_s = measured_budget_s(scenario)
    url = f"http://{HOST}:{server.port}/"
    print(f"{url} (Ctrl-C ends it)", flush=True)
    server.start()
    if opened:
        server.io_loop.add_callback(server.show, "/")
    try:
        server.io_loop.start()
    finally:
        server.stop()
    raise KeyboardInterrupt  # nothing else ends the loop, even if the library has caught the signal


def view(scenario: Scenario, budget_s: float) -> panel.viewable.Viewable:
    """Return widgets, and figures that follow them. Each viewer gets new ones."""
    import panel

    from .components import Figures, NativeSlider

    moving = [(slider, NativeSlider.of(slider, NARROW - 20)) for slider in sliders(scenario)]
    arms = panel.widgets.CheckBoxGroup(
        name="arms", options={name: name for name in scenario.arms}, value=first_arms(scenario)
    )
    shown, latest = Figures(), Cancellable()

    def redraw(*_: Any) -> None:
        """Show the beginning of the run at once, and the rest unless a slider moves meanwhile."""
        nonlocal latest
        latest.cancelled = True
        latest = Cancellable()
        values = {slider.key: slider.values[widget.place] for slider, widget in moving}
        found = outcome(scenario, values, arms.value, budget_s)
        shown.show(found if found.is_whole else found._replace(note=f"{found.note} A longer run follows …"))
        if not found.is_whole:
            panel.state.onload(partial(lengthen, values, latest))

    async def lengthen(values: dict[str, float], own: Cancellable) -> None:
        await asyncio.sleep(PAUSE_S)
        with suppress(asyncio.CancelledError):
            found = await asyncio.to_thread(outcome, scenario, values, arms.value, LONGER_S, own)
            if not own.cancelled:
                shown.show(found)

    for _, widget in moving:
        widget.param.watch(redraw, "place")
    arms.param.watch(redraw, "value")
    redraw()
    heading = panel.pane.HTML(f"<h1 style='font-size:1.3em'>{html.escape(scenario.title or 'gossim lab')}</h1>")
    chosen = panel.Column("**arms**", arms, *[widget for _, widget in moving], styles=BESIDE)
    return panel.Column(heading, panel.FlexBox(chosen, shown.whole), sizing_mode="stretch_width")
