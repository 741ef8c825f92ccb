"""Uses the playground's page in Chromium, as a student would."""

from __future__ import annotations

import functools
import http.server
import re
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from urllib.parse import urljoin

import pytest

import gossim
from gossim.interactive import site
from gossim.interactive.downloads import download as download
from gossim.interactive.local_engine import BUDGETS_S as BUDGETS_S
from gossim.interactive.stored_runs import stored_runs
from support.browser import CHROMIUM
from support.commands import gossim_command
from support.speed import LONGEST_S

SUPERSCRIPTS = str.maketrans("⁰¹²³⁴⁵⁶⁷⁸⁹⁻−", "0123456789--")


class _Quiet(http.server.SimpleHTTPRequestHandler):
    def guess_type(self, path: Any) -> str:
        """Like nginx, know no type for `.mjs`."""
        return "application/octet-stream" if str(path).endswith(".mjs") else super().guess_type(path)

    def log_message(self, *_: Any) -> None:
        pass


@contextmanager
def static_host(folder: Path) -> Iterator[str]:
    """Serve a folder, and yield its address."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(_Quiet, directory=str(folder))) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_address[1]}/"
        finally:
            server.shutdown()


STORED_SLOWDOWNS = ("1", "3", "5")


def build(folder, stored_lessons=None):
    """Build the site. Its stored runs take minutes, so they can be limited to some lessons and slowdowns."""

    def fewer_runs(lessons):
        runs = stored_runs([lesson for lesson in lessons if lesson.name in stored_lessons])
        return [run for run in runs if run.request.values.get("slowdown") in (None, *STORED_SLOWDOWNS)]

    with pytest.MonkeyPatch.context() as patch:
        if stored_lessons:
            patch.setattr(site, "stored_runs", fewer_runs)
        return site.build(folder)


def launched(playwright: Any) -> Any:
    """Start a Chromium that can resolve no host but the loopback address."""
    return playwright.chromium.launch(
        executable_path=CHROMIUM, args=["--disable-gpu", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
    )


def hosted_widget(page: Any, lab: Any) -> Any:
    """Show the widget of a lab in an empty page that stands in for a notebook, and return the widget's frame."""
    lab._repr_mimebundle_()
    widget = lab._widget
    replies: list[Any] = []
    widget.send = replies.append

    def ask_kernel(message: Any) -> Any:
        widget._handle_custom_msg(message, [])
        return replies.pop()

    page.expose_function("askKernel", ask_kernel)
    page.evaluate(
        """async ([source, page]) => {
            const widget = (await import(`data:text/javascript,${encodeURIComponent(source)}`)).default
            let receive
            const model = {get: () => page, on: (_, act) => (receive = act), send: it => askKernel(it).then(receive)}
            widget.render({model, el: document.body})
        }""",
        [widget._esm, widget.page],
    )
    return page.frame_locator("iframe")


def shown_number(text: str) -> Any:
    """The last number in a text of the page, with the tolerance of its rounding."""
    mantissa, exponent = re.findall(r"(-?[\d.]+)(?:·10(-?\d+))?", text.translate(SUPERSCRIPTS))[-1]
    return pytest.approx(float(f"{mantissa}e{exponent or 0}"), rel=0.05 if exponent else 0.005, abs=1e-12)


class Page:
    """An open page. Unless it `plays`, it asks for reduced motion, so that runs start paused.

    Attributes:
        problems: Its uncaught errors, its violations of the content security policy, and its requests to other hosts.
    """

    def __init__(self, browser: Any, url: str, width: int = 1280, plays: bool = False):
        self.url = url
        self.problems: list[str] = []
        motion = "no-preference" if plays else "reduce"
        self.page = browser.new_page(viewport={"width": width, "height": 720}, reduced_motion=motion)
        self.page.set_default_timeout(1000 * LONGEST_S)
        self.page.on("pageerror", lambda error: self.problems.append(str(error)))
        self.page.on("console", lambda message: message.type == "error" and self.problems.append(message.text))
        self.page.context.on("request", self._check_host)

    def _check_host(self, request: Any) -> None:
        if not request.url.removeprefix("blob:").startswith((urljoin(self.url, "/"), "data:")):
            self.problems.append(request.url)

    def open(self, fragment: str = "") -> None:
        self.page.goto(f"{self.url}#{fragment}")
        self.page.evaluate("new Promise(requestAnimationFrame)")
        self.settle()

    def close(self) -> None:
        self.page.close()
        assert not self.problems

    def settle(self) -> None:
        self.page.wait_for_selector("main[aria-busy=false]")

    def click(self, selector: str) -> None:
        self.page.click(selector)
        self.settle()

    def text(self, selector: str) -> str:
        return self.page.inner_text(selector)

    def show_everything(self, shows: bool = True) -> None:
        self.page.set_checked("#everything", shows)

    def visible_controls(self) -> list[str]:
        return self.page.locator(".control:visible").evaluate_all("all => all.map(control => control.dataset.part)")

    def choose(self, key: str, value: str) -> None:
        """Set a control to a value. A slider is moved with the arrow keys, until its label shows the value."""
        control = self.page.locator(f"#control-{key}")
        if control.get_attribute("type") != "range":
            control.select_option(value)
        else:
            wanted = 100 * float(value) if key == "loss" else float(value)
            while (now := float(re.match(r"[\d.]+", control.get_attribute("aria-valuetext"))[0])) != wanted:
                control.press("ArrowRight" if now < wanted else "ArrowLeft")
        self.settle()

    def run_code(self, code: str) -> None:
        self.page.fill("#code:not([readonly])", code)
        self.click("#run-code")

    def answer(self, question: dict[str, Any]) -> None:
        """Predict correctly, do the task by hand, and check that the answer appears only then."""
        self.click(f"#choice-{question['correct'] + 1}")
        assert self.page.locator(".answer").count() == 0
        change = question["change"]
        for key, value in change.get("values", {}).items():
            self.choose(key, value)
        for click in change.get("clicks", ()):
            numbers = "-".join(map(str, click["workers"]))
            self.click(f"#link-{numbers}" if click["kind"] == "cut" else f"#worker-{numbers}")
        if "edit" in change:
            self.run_code(self.page.input_value("#code").replace(*change["edit"]))
        assert self.page.locator(".answer").count() == 0
        self.page.get_by_role("button", name="Skip to the end").click()
        assert question["answer"] in self.page.text_content(".answer.right")
        assert question["task"] in self.page.text_content(".task")

    def assert_same_as_gossim_run(self, folder: Path) -> None:
        """Save the exported files, run them, and compare the numbers that the page shows at the end."""
        folder.mkdir()
        self.page.click("#export")
        for link in self.page.locator("#exported a").all():
            with self.page.expect_download() as download:
                link.click()
            download.value.save_as(folder / download.value.suggested_filename)
        command = self.text("#exported pre >> nth=0").split()[1:]
        self.page.keyboard.press("Escape")
        done = gossim_command(*command, "--out", "out", "--jobs", "1", cwd=folder)
        assert done.returncode == 0, done.stderr
        results = gossim.Results.open(folder / "out")
        last = results.probes.iloc[-1]
        self.page.press("#cursor", "End")
        measure = self.text("#measure h2")
        columns = {"Mean squared error": "mean_error", "Test loss": "test_loss"}
        column = next(name for title, name in columns.items() if measure.startswith(title))
        assert last["consensus_distance"] == shown_number(self.text("#distance .reading"))
        assert last[column] == shown_number(self.text("#measure .reading"))
        for worker, x in enumerate(results.values()[-1]):
            shown = self.page.locator(f"#worker-{worker} .value").all_text_contents()
            values = [float(text.translate(SUPERSCRIPTS)) for text in shown if text]
            assert values == pytest.approx(x, abs=0.051)

    def overflow(self) -> list[str]:
        """The page and those of its panels that scroll."""
        return self.page.evaluate(
            """() => [document.documentElement, ...document.querySelectorAll(".card")]
                .filter(box => box.scrollWidth > box.clientWidth + 1
                    || (innerWidth > 1000 && box.scrollHeight > box.clientHeight + 1))
                .map(box => box.id || box.tagName)"""
        )
