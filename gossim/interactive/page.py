"""The lab page, with sliders on the left and figures on the right, for a browser or a notebook.

The page is built with Panel which, unlike marimo and Voilà, can serve the same object from a terminal and in Jupyter.
Panel is large, so it is an optional dependency.
"""

from __future__ import annotations

import asyncio
import html
import signal
from contextlib import suppress
from functools import partial
from importlib.resources import files
from typing import TYPE_CHECKING, Any

from rich.console import Console

from ..errors import InputError
from ..scenario.scenario import Scenario
from ..scenario.sources import Source, scenario_of
from .preview import LONG_BUDGET_S, Cancellable, first_arms, measured_budget_s, run_preview
from .sliders import sliders

if TYPE_CHECKING:
    import panel

HOST = "127.0.0.1"

SESSION_LIFETIME_MS = 600_000
"""How long a session waits for a slow browser. After it expires, the browser would load stylesheets from the internet.
"""

PAUSE_S = 0.3
"""The delay before the longer run starts, in seconds, so that the first figures can reach the browser."""

SIDEBAR_PIXELS = 300
"""The width of the sliders in pixels."""

SIDEBAR_STYLE = {"flex": f"0 0 {SIDEBAR_PIXELS}px"}


def library() -> Any:
    """Import Panel and enable its Plotly extension. Raises InputError if Panel is not installed."""
    try:
        import panel
    except ImportError:
        raise InputError("gossim lab needs the package panel: pip install panel") from None
    panel.extension("plotly", inline=True)  # otherwise a notebook loads the scripts from the internet
    return panel


def lab_view(scenario: Source) -> panel.viewable.Viewable:
    """Return the lab for a scenario as a Panel object that a notebook can display.

    Raises:
        InputError: If the `lab` extra is not installed.
        ScenarioError: If the scenario is invalid.
    """
    library()
    resolved = scenario_of(scenario)
    return view(resolved, measured_budget_s(resolved))


def serve(scenario: Scenario, port: int, opened: bool) -> None:
    """Serve the lab on localhost until interrupted with Ctrl-C.

    Args:
        scenario: The scenario to show.
        port: The port to listen on, or 0 for any free port.
        opened: Whether to open the page in a browser.

    Raises:
        InputError: If the `lab` extra is not installed, or the port is in use.
    """
    panel = library()
    panel.config.raw_css = [files("gossim.interactive").joinpath("page.css").read_text(encoding="utf-8")]
    sigint_handler = signal.getsignal(signal.SIGINT)
    budget_s: float
    try:
        server = panel.io.server.get_server(
            lambda: view(scenario, budget_s),
            port=port,
            address=HOST,
            title="gossim lab",
            start=False,
            show=False,
            unused_session_lifetime_milliseconds=SESSION_LIFETIME_MS,
        )
    except OSError as error:
        raise InputError(f"--port {port}: cannot be used: {error.strerror or error}") from None
    signal.signal(signal.SIGINT, sigint_handler)  # Panel's handler would exit as if the program had succeeded
    with Console(stderr=True).status("Measuring how long a run takes"):
        budget_s = measured_budget_s(scenario)
    url = f"http://{HOST}:{server.port}/"
    print(f"{url} (press Ctrl-C to stop)", flush=True)
    server.start()
    if opened:
        server.io_loop.add_callback(server.show, "/")
    try:
        server.io_loop.start()
    finally:
        server.stop()
    raise KeyboardInterrupt  # only Ctrl-C stops the loop, even if Panel has caught the signal


def view(scenario: Scenario, budget_s: float) -> panel.viewable.Viewable:
    """Create the widgets and the figures that respond to them. Each browser session gets a separate instance."""
    import panel

    from .components import Figures, NativeSlider

    controls = [(slider, NativeSlider.of(slider, SIDEBAR_PIXELS - 20)) for slider in sliders(scenario)]
    arms = panel.widgets.CheckBoxGroup(
        name="arms", options={name: name for name in scenario.arms}, value=first_arms(scenario)
    )
    figures = Figures()
    latest = Cancellable()

    def redraw(*_: Any) -> None:
        """Show a short run immediately, then a longer one unless a slider moves in the meantime."""
        nonlocal latest
        latest.cancelled = True
        latest = Cancellable()
        values = {slider.key: slider.values[widget.index] for slider, widget in controls}
        preview = run_preview(scenario, values, arms.value, budget_s)
        figures.show(
            preview
            if preview.is_full_length
            else preview._replace(note=f"{preview.note} A longer run is in progress …")
        )
        if not preview.is_full_length:
            panel.state.onload(partial(lengthen, values, latest))

    async def lengthen(values: dict[str, float | str], progress: Cancellable) -> None:
        await asyncio.sleep(PAUSE_S)
        with suppress(asyncio.CancelledError):
            preview = await asyncio.to_thread(run_preview, scenario, values, arms.value, LONG_BUDGET_S, progress)
            if not progress.cancelled:
                figures.show(preview)

    for _, widget in controls:
        widget.param.watch(redraw, "index")
    arms.param.watch(redraw, "value")
    redraw()
    heading = panel.pane.HTML(f"<h1 style='font-size:1.3em'>{html.escape(scenario.title or 'gossim lab')}</h1>")
    sidebar = panel.Column("**arms**", arms, *[widget for _, widget in controls], styles=SIDEBAR_STYLE)
    return panel.Column(heading, panel.FlexBox(sidebar, figures.layout), sizing_mode="stretch_width")
