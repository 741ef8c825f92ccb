"""The lab as the output of a notebook's cell."""

from __future__ import annotations

import os
import sys
import threading
import time
import webbrowser
from importlib.util import find_spec
from pathlib import Path
from typing import IO, Any, Self

from ..deprecated import warn_deprecated
from ..errors import InputError
from ..files.atomic import write_text
from ..files.guards import path_errors
from ..scenario.scenario import Scenario
from .local_engine import LocalEngine
from .server import LabServer
from .site import single_page
from .stored_runs import first_runs

WITHOUT_WIDGETS = (
    "<p>The gossim lab needs a running kernel and Jupyter's widgets. Without widgets, open its <code>url</code>.</p>"
)


class Lab:
    """A lab that a notebook displays: as a widget if anywidget is installed, and otherwise in a frame."""

    def __init__(self, scenario: Scenario | None):
        self._engine = LocalEngine(scenario)
        self._server: LabServer | None = None
        self._widget: Any = None

    @property
    def url(self) -> str:
        """The address of the page on this machine. Its first use starts a server, which `close` stops."""
        return (self._server or self._serve(0)).url

    def close(self) -> None:
        """Remove the widget, and stop the server."""
        if self._widget:
            self._widget.close()
            self._widget = None
        self._stop_serving()

    def save(self, filename: str | os.PathLike[str] | IO[str], *args: Any, **options: Any) -> None:
        """Write an HTML file that plays the first run of each tab. Panel's further arguments have no effect."""
        lessons = list(self._engine.lessons.values())
        page = single_page(lessons, first_runs(lessons), has_local_engine=False)
        if isinstance(filename, str | os.PathLike):
            if Path(filename).suffix.lower() not in ("", ".html", ".htm"):
                raise InputError(f"{filename}: must end in .html")
            path = Path(filename) if Path(filename).suffix else Path(filename).with_suffix(".html")
            with path_errors(path):
                write_text(path, page)
        else:
            filename.write(page)

    def show(self, title: Any = None, port: int = 0, *, threaded: bool = False, open: bool = True, **_: Any) -> Self:
        """Open the page in a browser, and wait for Ctrl-C unless `threaded`. Deprecated: this was Panel's method."""
        warn_deprecated("gossim.lab().show")
        if self._server is None or port not in (0, self._server.server_address[1]):
            self._serve(port)
        print(self.url, flush=True)
        if open:
            threading.Thread(target=webbrowser.open, args=(self.url,), daemon=True).start()  # it may block
        while not threaded and "ipykernel" not in sys.modules and self._thread.is_alive():
            time.sleep(0.2)  # on Windows, Ctrl-C does not interrupt a join
        return self

    def servable(self, *args: Any, **options: Any) -> Self:
        """Add the page to the application of `panel serve`, if there is one. Deprecated: this was Panel's method."""
        warn_deprecated("gossim.lab().servable")
        if "panel" in sys.modules:
            self.__panel__().servable(*args, **options)
        return self

    def _serve(self, port: int) -> LabServer:
        """Start a server, which replaces any earlier one."""
        server = LabServer(self._engine, port)
        self._stop_serving()
        self._server = server
        self._thread = threading.Thread(target=server.serve_forever, daemon=True)
        self._thread.start()
        return server

    def _stop_serving(self) -> None:
        if self._server:
            self._server.shutdown()
            self._server.server_close()

    def __repr__(self) -> str:
        return f"<gossim lab at {self._server.url}>" if self._server else "<gossim lab>"

    def _repr_mimebundle_(self, **options: Any) -> dict[str, Any] | tuple[dict[str, Any], dict[str, Any]]:
        if find_spec("anywidget") is None:
            return {"text/html": self._repr_html_()}
        from .widget import LabWidget

        self._widget = self._widget or LabWidget(self._engine)
        view = {"version_major": 2, "version_minor": 1, "model_id": self._widget.model_id}
        data = {"application/vnd.jupyter.widget-view+json": view, "text/html": WITHOUT_WIDGETS}
        _, metadata = self._widget._repr_mimebundle_(**options) or ({}, {})  # Colab needs it to draw the widget
        return (data, metadata) if metadata else data

    def __panel__(self) -> Any:
        """Return the page as a part of a layout. Only Panel calls this."""
        return sys.modules["panel"].pane.HTML(self._repr_html_(), sizing_mode="stretch_width")

    def _repr_html_(self) -> str:
        frame = f'<iframe src="{self.url}" title="gossim lab" style="width: 100%; height: 720px; border: 0"></iframe>'
        link = f'<a href="{self.url}" target="_blank">Open {self.url} in a new tab</a>'
        return f"{frame}<p>{link}. If the kernel runs on another machine, install <code>gossim[lab]</code> there.</p>"
