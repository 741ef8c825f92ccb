"""The server of `gossim lab`: the page, and the answers of an engine on this machine.

It listens on the loopback interface, and rejects requests that name another host or come from another site.
"""

from __future__ import annotations

import json
import re
import select
from functools import cached_property
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import PurePosixPath
from socketserver import TCPServer
from typing import Any
from urllib.parse import urlsplit

from ..base.errors import InputError
from ..base.limits import LAB_REQUEST_BYTES
from .bundle import engine_files
from .downloads import is_downloaded
from .engine import to_json
from .local_engine import BUDGETS_S, LocalEngine
from .site import page_files

HOST = "127.0.0.1"

OWN_HOST = re.compile(r"(127\.0\.0\.1|localhost)(:\d{1,5})?")
"""The accepted `Host` headers. The port may differ from the server's, because it can be forwarded."""

CONTENT_TYPES = {
    ".html": "text/html; charset=utf-8",
    ".css": "text/css; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".json": "application/json",
    ".txt": "text/plain; charset=utf-8",
    ".svg": "image/svg+xml",
    ".wasm": "application/wasm",
    ".zip": "application/zip",
}


class LabServer(ThreadingHTTPServer):
    """Serves the page.

    Args:
        engine: The engine that answers it.
        port: The port to listen on, or 0 for any free port.

    Raises:
        InputError: If the port cannot be used.
    """

    def __init__(self, engine: LocalEngine, port: int = 0):
        self.engine = engine
        lessons = list(engine.lessons.values())
        self.has_browser_engine = is_downloaded()
        self.files = page_files(lessons, engine.stored, True, self.has_browser_engine)
        self.files["index.html"] = self.files["index.html"].replace(
            b">gossim playground</title>", b">gossim lab</title>"
        )
        try:
            super().__init__((HOST, port), _Handler)
        except OSError as error:
            raise InputError(f"--port {port}: cannot be used: {error.strerror or error}") from None

    def server_bind(self) -> None:
        """Skip the reverse DNS query of `HTTPServer`, which takes half a minute on some Macs."""
        TCPServer.server_bind(self)

    @property
    def url(self) -> str:
        """The address of the page."""
        return f"http://{HOST}:{self.server_address[1]}/"

    @cached_property
    def _engine_files(self) -> dict[str, bytes]:
        return engine_files() if self.has_browser_engine else {}

    def file(self, name: str) -> bytes | None:
        """Return the content of a file of the page, or None."""
        if name.startswith("engine/"):
            return self._engine_files.get(name.removeprefix("engine/"))
        for number in range(len(self.engine.stored)):
            if name == f"stored/{number}.json":
                return self.engine.stored_answer(number).encode()
        return self.files.get(name)


class _Handler(BaseHTTPRequestHandler):
    server: LabServer
    timeout = 60

    def do_GET(self) -> None:
        if self._is_refused():
            return
        name = urlsplit(self.path).path.removeprefix("/") or "index.html"
        content = self.server.file(name)
        if content is None:
            self._fail(HTTPStatus.NOT_FOUND, "there is no such file")
        else:
            self._send(HTTPStatus.OK, PurePosixPath(name).suffix, content)

    def do_POST(self) -> None:
        if self._is_refused():
            return
        length = self.headers.get("Content-Length", "")
        if self.path.removeprefix("/") not in BUDGETS_S:
            self._fail(HTTPStatus.NOT_FOUND, "requests go to /run")
        elif self.headers.get_content_type() != "application/json":
            self._fail(HTTPStatus.UNSUPPORTED_MEDIA_TYPE, "a request must be application/json")
        elif not re.fullmatch("[0-9]{1,12}", length) or int(length) > LAB_REQUEST_BYTES.maximum:
            self._fail(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, LAB_REQUEST_BYTES.exceeded())
        else:
            self._run(self.rfile.read(int(length)))

    def log_message(self, format: str, *args: Any) -> None:
        """Print nothing."""

    def _run(self, body: bytes) -> None:
        budget_s = BUDGETS_S[self.path.removeprefix("/")]
        try:
            text = self.server.engine.respond(json.loads(body), budget_s, self._has_hung_up)
        except (ValueError, RecursionError) as error:
            self._fail(HTTPStatus.BAD_REQUEST, str(error))
        else:
            self._send(HTTPStatus.OK, ".json", text.encode())

    def _has_hung_up(self) -> bool:
        """Return whether the page has closed the connection. It sends nothing else after its request."""
        readable, _, _ = select.select([self.connection], [], [], 0)
        return bool(readable)

    def _is_refused(self) -> bool:
        """Refuse a request from another site, or for another host name that resolves to this machine."""
        host = self.headers.get("Host", "")
        if OWN_HOST.fullmatch(host) and self.headers.get("Origin", f"http://{host}") == f"http://{host}":
            return False
        self._fail(HTTPStatus.FORBIDDEN, "the lab rejects requests from other sites; open it at 127.0.0.1 or localhost")
        return True

    def _fail(self, status: HTTPStatus, message: str) -> None:
        self._send(status, ".json", to_json({"error": {"message": message}}).encode())

    def _send(self, status: HTTPStatus, suffix: str, content: bytes) -> None:
        try:
            self.send_response(status)
            self.send_header("Content-Type", CONTENT_TYPES[suffix])
            self.send_header("Content-Length", str(len(content)))
            self.send_header("Cache-Control", "no-cache")
            self.send_header("X-Content-Type-Options", "nosniff")
            self.end_headers()
            self.wfile.write(content)
        except ConnectionError:
            """The page was closed in the meantime."""
