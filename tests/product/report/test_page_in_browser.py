"""The report in a real Chromium: it has no errors, loads nothing, and its slider moves the animation."""

from __future__ import annotations

import itertools
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Browser, Page, sync_playwright

import gossim
from support.browser import CHROMIUM
from support.commands import gossim_command
from support.reports import EVIL, small_run, small_sweep
from support.scenarios import BASE
from support.speed import LONGEST_S

pytestmark = [pytest.mark.system, pytest.mark.skipif(CHROMIUM is None, reason="Chromium is not installed")]

CRASH = {"name": "crash", "workers": [0], "at_s": 0.7, "back_after_s": 0.5, "parameters": "kept"}

MOVED = """() => JSON.stringify([...document.querySelectorAll("#arms .worker")].map(worker => {
  const disc = worker.querySelector(".disc"), ring = worker.querySelector(".ring")
  return [worker.getAttribute("class"), disc.getAttribute("r"), disc.style.fill, ring.style.cssText]
}))"""


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=CHROMIUM)
        yield browser
        browser.close()


@pytest.fixture(scope="module")
def report(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("report") / "report.html"
    small_run(faults=[CRASH]).report(path)
    return path


class Opened:
    """A page in a window of its own, with what it asked for and what was wrong."""

    def __init__(self, browser: Browser, path: Path, width: int = 1280, scheme: Any = "light"):
        self.context = browser.new_context(viewport={"width": width, "height": 800}, color_scheme=scheme, offline=True)
        self.page: Page = self.context.new_page()
        self.page.set_default_timeout(1000 * LONGEST_S)
        self.page.emulate_media(reduced_motion="reduce")
        self.wrong: list[str] = []
        self.requests: list[str] = []
        self.page.on(
            "console", lambda said: self.wrong.append(said.text) if said.type in ("error", "warning") else None
        )
        self.page.on("pageerror", lambda error: self.wrong.append(str(error)))
        self.page.on("dialog", lambda dialog: self.wrong.append(dialog.message))
        self.page.on("request", lambda request: self.requests.append(request.url))
        self.page.goto(path.as_uri())
        self.page.wait_for_selector(".plot .main-svg")


@pytest.fixture
def opened(browser: Browser, report: Path, request: pytest.FixtureRequest) -> Iterator[Opened]:
    opened = Opened(browser, report, **getattr(request, "param", {}))
    yield opened
    opened.context.close()


def wait_until(page: Page, expression: str) -> None:
    """Playwright's own way to wait needs `eval`, which the page forbids."""
    for _ in range(int(LONGEST_S / 0.05)):
        if page.evaluate(expression):
            return
        page.wait_for_timeout(50)
    raise AssertionError(expression)


def move_to(page: Page, time_s: float) -> None:
    page.evaluate(
        "time => { const s = document.getElementById('time'); s.value = time; s.dispatchEvent(new Event('input')) }",
        time_s,
    )


DRAWN_WEIGHTS = """() => {
  const slider = document.getElementById("time"), arm = document.querySelector(".arm")
  const area = selector => [...arm.querySelectorAll(selector)].filter(each => each.style.display !== "none")
    .reduce((sum, each) => sum + each.getAttribute("r") ** 2, 0)
  return Array.from({length: 401}, (_, frame) => {
    slider.value = frame * slider.max / 400
    slider.dispatchEvent(new Event("input"))
    const widths = [...arm.querySelectorAll(".bar i")].map(part => parseFloat(part.style.width) / 100)
    return [area("circle.disc"), area(".message"), ...widths]
  })
}"""


def test_the_drawn_weights_sum_to_one_in_every_frame(opened: Opened) -> None:
    discs, dots, held, carried, lost = np.array(opened.page.evaluate(DRAWN_WEIGHTS)).T
    assert np.allclose(held + carried + lost, 1, atol=1e-5)
    assert np.allclose(discs / discs[0], held, atol=1e-5)
    assert np.allclose(dots / discs[0], carried, atol=1e-5)
    assert carried.max() > 0.1


def test_page_has_no_errors_fetches_nothing_and_escapes_names(opened: Opened, report: Path) -> None:
    page = opened.page
    assert page.locator(".arm h3").all_inner_texts() == ["push", EVIL, "alone"]
    assert EVIL in page.locator("h1").inner_text()
    for button in page.locator("#lines button").all():  # hidden and shown again
        button.click()
        button.click()
    assert opened.requests == [report.as_uri()]
    assert not opened.wrong


@pytest.mark.slow
def test_hovering_shows_the_name_as_it_is(opened: Opened) -> None:
    page = opened.page
    page.locator("#test_loss_by_time").scroll_into_view_if_needed()
    box = page.locator("#test_loss_by_time .nsewdrag").bounding_box()
    assert box
    page.mouse.move(box["x"] + box["width"] / 2, box["y"] + box["height"] / 2)
    page.wait_for_selector("#test_loss_by_time .hoverlayer text")
    assert "<script>" in (page.locator("#test_loss_by_time .hoverlayer").text_content() or "")


def test_the_slider_moves_picture_cursor_and_clock(opened: Opened) -> None:
    page = opened.page
    seen, places = [], []
    for time_s in (0.0, 0.43, 0.9, 1.6):
        move_to(page, time_s)
        seen.append(page.evaluate(MOVED))
        places.append(page.evaluate("document.querySelector('.now').getBoundingClientRect().x"))
        assert page.locator("#clock").inner_text().startswith(f"{time_s:.2f}"[:3])
    assert len(set(seen)) == len(seen)
    steps = [after - before for before, after in itertools.pairwise(places)]
    assert [step / sum(steps) for step in steps] == pytest.approx([0.43 / 1.6, 0.47 / 1.6, 0.7 / 1.6], abs=0.02)
    move_to(page, 0.43)
    assert page.evaluate(MOVED) == seen[1]  # a function of the time alone
    move_to(page, 0.9)
    assert page.locator("#arms .worker.down").count() == 3  # worker 0 of every arm


def test_keys_and_buttons_play_and_pause(opened: Opened) -> None:
    page = opened.page
    page.keyboard.press("Space")
    assert page.locator("#play").inner_text() == "Pause"
    wait_until(page, "Number(document.getElementById('time').value) > 0.01")
    page.keyboard.press("Space")
    assert page.locator("#play").inner_text() == "Play"
    stopped = page.locator("#time").input_value()
    page.wait_for_timeout(200)
    assert page.locator("#time").input_value() == stopped
    page.focus("#time")
    page.keyboard.press("ArrowRight")
    assert float(page.locator("#time").input_value()) > float(stopped)
    page.select_option("#speed", index=8)
    page.click("#play")
    wait_until(page, "document.getElementById('play').textContent === 'Play'")  # at the end it stops
    assert page.locator("#time").input_value() == page.locator("#time").get_attribute("max")


LOOKS = [
    {"width": 1280, "scheme": "light"},
    {"width": 1280, "scheme": "dark"},
    {"width": 390, "scheme": "light"},
    {"width": 390, "scheme": "dark"},
]


@pytest.mark.sample("390-dark")
@pytest.mark.parametrize("opened", LOOKS, indirect=True, ids=lambda look: f"{look['width']}-{look['scheme']}")
def test_axe_finds_no_serious_fault_and_nothing_scrolls_sideways(opened: Opened) -> None:
    page = opened.page
    move_to(page, 0.9)
    assert page.evaluate("document.documentElement.scrollWidth <= innerWidth")
    found = Axe().run(page).response["violations"]
    serious = [
        (fault["id"], fault["nodes"][0]["html"][:200]) for fault in found if fault["impact"] in ("serious", "critical")
    ]
    assert not serious
    assert not opened.wrong


LABELS = """() => [...document.querySelectorAll(".plot")].map(plot =>
  [...plot.querySelectorAll(".ytick text")].map(label => label.getBoundingClientRect().toJSON()))"""


def test_the_labels_of_a_narrow_logarithmic_axis_do_not_overlap_on_a_phone(browser: Browser, tmp_path: Path) -> None:
    scenario = gossim.load("straggler").override({"until.time_s": 30, "repeats": 2})
    gossim.run(scenario).report(tmp_path / "report.html")
    opened = Opened(browser, tmp_path / "report.html", width=360)
    charts = opened.page.evaluate(LABELS)
    opened.context.close()

    assert all(charts)
    for labels in charts:
        for lower, upper in itertools.pairwise(labels):
            assert lower["top"] - upper["top"] > 0.8 * upper["height"]


@pytest.mark.slow
def test_colours_follow_the_scheme(opened: Opened) -> None:
    page = opened.page
    tick = "getComputedStyle(document.querySelector('.xtick text')).fill"
    light = page.evaluate(tick)
    page.emulate_media(color_scheme="dark")
    wait_until(page, f"{tick} !== '{light}'")
    assert page.evaluate("getComputedStyle(document.body).backgroundColor") == "rgb(20, 22, 26)"


def test_the_page_opens_at_a_message_and_moves_unless_the_reader_asks_for_less_motion(opened):
    page = opened.page
    start_s = float(page.locator("#time").input_value())
    assert start_s > 0
    assert page.locator("#arms .message:visible").count() > 0
    assert page.locator("#play").inner_text() == "Play"
    assert "The single worker takes" in page.locator(".arm").last.inner_text()
    page.emulate_media(reduced_motion="no-preference")
    page.reload()
    wait_until(page, f"Number(document.getElementById('time').value) > {start_s}")


def test_the_numbers_and_the_paused_marker_follow_a_zoom(opened: Opened) -> None:
    page = opened.page
    chart = page.locator("#animation_test_loss_by_time")
    move_to(page, 0.9)
    chart.scroll_into_view_if_needed()
    numbers = chart.locator(".ytick").all_text_contents()

    chart.evaluate("box => Plotly.relayout(box, {'xaxis.range': [0.8, 1], 'yaxis.range': [0.31, 0.33]})")
    page.wait_for_timeout(200)
    area = chart.locator(".nsewdrag").bounding_box()
    assert chart.locator(".ytick").count() >= 2
    assert chart.locator(".now").bounding_box()["x"] == pytest.approx(area["x"] + area["width"] / 2, abs=2)

    chart.evaluate("box => Plotly.relayout(box, {'yaxis.autorange': true})")
    page.wait_for_timeout(200)
    assert chart.locator(".ytick").all_text_contents() == numbers
    assert not opened.wrong


def test_keys_in_sentences_are_shown_as_code(browser: Browser, tmp_path: Path) -> None:
    small_run(network={"latency_s": 5, "bandwidth_bytes_per_s": None}).report(tmp_path / "report.html")
    opened = Opened(browser, tmp_path / "report.html")
    assert "until" in opened.page.locator("main code").all_inner_texts()
    assert "`" not in opened.page.inner_text("main")
    opened.context.close()


CURVE_ENDS = """box => Object.fromEntries(
  box._fullData.filter(line => line.hovertemplate).map(line => [line.name, [line.x.at(-1), line.y.at(-1)]])
)"""


def test_a_varied_run_has_its_trends_and_curves_that_end_as_its_table(browser: Browser, tmp_path: Path) -> None:
    arms = {"push": {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}}
    compute = {"time_s": {"distribution": "expon", "scale": 0.1}}
    scenario = {**BASE, "until": {"gradient_steps": 60}, "compute": compute, "repeats": 3, "arms": arms}
    (tmp_path / "push.yaml").write_text(json.dumps(scenario))
    done = gossim_command("run", "push.yaml", "--vary", "workers=2,4", "--report", "--out", "run", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    assert "gossim report" not in done.stdout

    opened = Opened(browser, tmp_path / "run" / "report.html")
    assert opened.page.get_by_alt_text("The figure trends").evaluate("image => image.naturalWidth") > 0
    summary = gossim.Results.open(tmp_path / "run").summary()
    summary["kilobytes"] = summary["bytes_sent"] / 1000
    for chart, column in {"#test_loss_by_bytes_sent": "kilobytes", "#test_loss_by_time": "time_s"}.items():
        ends = opened.page.locator(chart).evaluate(CURVE_ENDS)
        assert ends == {arm: pytest.approx([row[column], row["test_loss"]]) for arm, row in summary.iterrows()}
    opened.context.close()


def test_the_report_of_a_sweep_has_its_answer_and_figures(browser: Browser, tmp_path: Path) -> None:
    results = small_sweep(tmp_path)
    done = gossim_command("report", tmp_path)
    assert (done.returncode, done.stdout) == (0, f"{tmp_path / 'report.html'}\n"), done.stderr

    with browser.new_context(offline=True) as context:
        page = context.new_page()
        page.set_content(results._repr_html_())
        headline = page.inner_text("p >> nth=0").replace("`", "")
        page.goto((tmp_path / "report.html").as_uri())
        assert page.inner_text("h1") == f"One & {EVIL}"
        assert headline in page.inner_text("main")
        widths = page.locator("img").evaluate_all("images => images.map(image => image.naturalWidth)")
        assert len(widths) == len(results.plot()) > 0
        assert all(widths)
        assert Axe().run(page).response["violations"] == []
