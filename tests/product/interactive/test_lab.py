"""`gossim lab` and `gossim.lab` serve the page, and refuse requests that are not its own."""

from __future__ import annotations

import json
import re
import signal
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from http.client import HTTPConnection
from typing import Any
from urllib.parse import urlsplit

import nbformat
import pytest
from nbclient import NotebookClient

import gossim
from support.commands import GOSSIM, gossim_command
from support.processes import started
from support.speed import LONGEST_S

JSON = {"Content-Type": "application/json"}
REQUEST = {"lesson": "scenario", "values": {"duration": "15"}}


@pytest.fixture(scope="module")
def url() -> Iterator[str]:
    with closing(gossim.lab()) as lab:
        yield lab.url


def fetched(url: str, path: str, body: Any = None, headers: dict[str, str] = JSON) -> tuple[int, bytes]:
    with closing(HTTPConnection(urlsplit(url).netloc, timeout=LONGEST_S)) as connection:
        text = body if body is None or isinstance(body, str) else json.dumps(body)
        connection.request("GET" if body is None else "POST", path, text, headers)
        response = connection.getresponse()
        return response.status, response.read()


def test_the_page_and_its_runs_are_served(url: str) -> None:
    assert url.startswith("http://127.0.0.1:")
    assert b"<title>gossim lab</title>" in fetched(url, "/")[1]
    forwarded = {"Host": "localhost:9000", "Origin": "http://localhost:9000"}
    status, body = fetched(url, "/run", REQUEST, JSON | forwarded)
    assert status == 200
    assert json.loads(body)["trace"]["probes"]["time_s"] == list(range(16))


@pytest.mark.parametrize(
    ("path", "body", "headers", "status"),
    [
        ("/", None, {"Host": "other.invalid"}, 403),
        ("/", None, {"Host": "localhost.other.invalid"}, 403),
        ("/run", REQUEST, JSON | {"Origin": "http://other.invalid"}, 403),
        ("/run", REQUEST, JSON | {"Origin": "http://127.0.0.1:1"}, 403),
        ("/run", REQUEST, JSON | {"Origin": "null"}, 403),
        ("/run", REQUEST, {"Content-Type": "text/plain"}, 415),
        ("/run", "", JSON | {"Content-Length": "1000000"}, 413),
        ("/run", "{", JSON, 400),
        ("/run", "[]", JSON, 400),
        ("/run", {"lesson": "other"}, JSON, 400),
        ("/run", REQUEST | {"code": "print(1)"}, JSON, 400),
        ("/run", REQUEST | {"scenario": {}}, JSON, 400),
        ("/../server.py", None, {}, 404),
        ("/engine/../../server.py", None, {}, 404),
    ],
)
def test_other_requests_are_refused(url: str, path: str, body: Any, headers: dict[str, str], status: int) -> None:
    found, text = fetched(url, path, body, headers)
    assert found == status
    assert json.loads(text)["error"]["message"]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--port", "70000"], "Invalid value for '--port'"),
        (["--set", "workers=1e9"], "would take about"),
        (["straggler", "--set", "workers=1e9"], "would take about"),
    ],
)
@pytest.mark.usefixtures("short_previews")
def test_bad_options_are_refused_before_a_server_starts(arguments: list[str], message: str) -> None:
    ended = gossim_command("lab", *arguments, "--no-open")
    assert (ended.returncode, ended.stdout) == (2, "")
    assert message in ended.stderr


def test_a_port_in_use_is_reported(url: str) -> None:
    ended = gossim_command("lab", "--port", urlsplit(url).port, "--no-open")
    assert ended.returncode == 2
    assert "cannot be used" in ended.stderr


@pytest.mark.system
def test_the_command_serves_until_ctrl_c() -> None:
    with started([*GOSSIM, "lab", "--set", "workers=4", "--no-open", "--port", "0"]) as process:
        address = re.match(r"(http://127\.0\.0\.1:\d+/) ", process.stdout.readline())
        assert address
        assert json.loads(fetched(address[1], "/run", REQUEST)[1])["trace"]["workers"] == 4
        process.send_signal(signal.SIGINT)
        _, errors = process.communicate(timeout=LONGEST_S)
    assert process.returncode == 130
    assert "Traceback" not in errors


@pytest.mark.slow
@pytest.mark.parametrize("has_widgets", [True, False])
def test_a_notebook_shows_a_widget_without_a_port_or_else_a_frame(has_widgets) -> None:
    hidden = "" if has_widgets else "import sys\nsys.modules['anywidget'] = None\n"
    cells = (
        f"{hidden}import gossim\nshown = gossim.lab('straggler')\nshown",
        "shown",
        "import urllib.request\nopener = urllib.request.build_opener(urllib.request.ProxyHandler({}))\n"
        "opener.open(shown.url).status",
    )
    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(source) for source in cells])
    NotebookClient(notebook, timeout=LONGEST_S).execute()
    first, again, last = (cell.outputs[-1].data for cell in notebook.cells)
    assert ("application/vnd.jupyter.widget-view+json" in first) == has_widgets
    assert first["text/html"].startswith('<iframe src="http://127.0.0.1:') != has_widgets
    assert (again["text/plain"] == "<gossim lab>") == has_widgets
    assert last["text/plain"] == "200"


def test_a_run_ends_when_its_page_hangs_up(url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    ended = threading.Event()

    def endless_answer(*_: Any, is_due: Callable[[], bool]) -> None:
        while not is_due():
            time.sleep(0.01)
        ended.set()

    monkeypatch.setattr("gossim.interactive.local_engine.answer", endless_answer)
    with closing(HTTPConnection(urlsplit(url).netloc)) as connection:
        connection.request("POST", "/more", json.dumps(REQUEST), JSON)
        assert not ended.wait(0.1)
    assert ended.wait(30)
