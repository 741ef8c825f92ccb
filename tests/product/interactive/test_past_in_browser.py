"""The playground never changes what it has shown, unless the student goes back, or a task announces a restart."""

from __future__ import annotations

import random
import re
import shutil
from contextlib import closing
from itertools import count
from types import SimpleNamespace
from urllib.parse import parse_qs, urlsplit

import pytest

import gossim
from support.browser import CHROMIUM
from support.playground import LESSONS, assert_same_probes
from support.playground_page import BUDGETS_S, Page, download, launched
from support.speed import LONGEST_S

sync_api = pytest.importorskip("playwright.sync_api")

pytestmark = [pytest.mark.system, pytest.mark.skipif(CHROMIUM is None, reason="Chromium is not installed")]

WATCH = """async delay => {
    const {Player} = await import("./player.js")
    const {load} = Player.prototype
    const rounded = (_, value) => (typeof value === "number" ? Number(value.toFixed(6)) : value)
    const pastOf = (replay, count) => JSON.stringify(replay.trace.events.slice(0, count), rounded)
    window.violations = []
    window.loads = 0

    let shown = null
    Player.prototype.load = function (replay, cursor) {
        const {count} = this.position
        window.trace = replay.trace
        if (shown && !window.restarts && this.position.time > 0 && pastOf(shown, count) !== pastOf(replay, count)) {
            violations.push(`one of the first ${count} events has changed`)
        }
        shown = replay
        loads++
        load.call(this, replay, cursor)
    }

    const cursor = document.getElementById("cursor")
    let latest = 0
    const check = () => {
        const time = Number(cursor.value)
        const hasGoneBack = time < latest - 1e-6 && !window.restarts
        if (hasGoneBack) violations.push(`the clock has gone back from ${latest} to ${time}`)
        latest = time
    }
    new MutationObserver(check).observe(document.getElementById("clock"), {childList: true})

    const notice = document.getElementById("about-click")
    window.reasons = []
    const note = () => notice.textContent && reasons.push(notice.textContent)
    new MutationObserver(note).observe(notice, {childList: true})

    const fetchNow = window.fetch
    window.fetch = async (...request) => {
        const response = await fetchNow(...request)
        await new Promise(resolve => setTimeout(resolve, delay))
        return response
    }
}"""
"""Records changes of the shown events, steps back of the clock, and notices. It delays the server by milliseconds.

While `restarts` is set, the run may start again.
"""

TOGGLE = """() => {
    const play = document.getElementById("play")
    if (play.textContent !== "Replay") play.click()
}"""


@pytest.fixture(scope="module")
def browser():
    with sync_api.sync_playwright() as playwright, closing(launched(playwright)) as chromium:
        yield chromium


@pytest.fixture(scope="module")
def lab():
    if shutil.which("npm"):
        download()
    with closing(gossim.lab("straggler")) as running:
        yield running


@pytest.fixture
def page(browser, lab, monkeypatch):
    monkeypatch.setitem(BUDGETS_S, "run", 0.5)
    with closing(Page(browser, lab.url)) as opened:
        yield opened


def watch(page, fragment, delay_ms=0):
    """Open a lesson, and then the state of `fragment`, so that the watcher sees its first run."""
    page.open("lesson=sgd")
    page.page.evaluate(WATCH, delay_ms)
    page.page.evaluate("fragment => (location.hash = fragment)", fragment)
    page.page.wait_for_function("() => loads > 0")
    page.settle()


def clicks_of(page):
    return parse_qs(urlsplit(page.page.url).fragment).get("click", [])


def press(page, selector):
    page.page.dispatch_event(selector, "click")


def clock_s(page):
    return float(page.page.input_value("#cursor"))


def favourite_targets(page, draws):
    """Draw a few workers and links, so that each gets several clicks."""
    targets = page.page.locator("#graph [id^=worker-], #graph [id^=link-]").evaluate_all("all => all.map(it => it.id)")
    workers = [name for name in targets if name.startswith("worker")]
    count = min(2, len(workers))  # an arm can have a single worker
    return [*draws.sample(workers, count), *draws.sample(targets, count)]


def restart(page, act):
    """Do what starts the run again, and return the new trace."""
    page.page.evaluate("restarts = true")
    act()
    trace = page.page.evaluate("trace")
    page.page.evaluate("restarts = false")
    return trace


def assert_cuts_are_drawn(page):
    for click in clicks_of(page):
        kind, link, from_s, *until_s = click.split("_")
        if kind == "cut" and float(from_s) <= clock_s(page) < float(*until_s or ["inf"]):
            assert page.page.get_attribute(f"#link-{link}", "aria-pressed") == "true"


def assert_unchanged_code_gives_the_same(page, monkeypatch):
    monkeypatch.setitem(BUDGETS_S, "run", LONGEST_S)
    page.click("#toggle-editor")
    built_in = restart(page, lambda: page.click("#reset-code"))
    edited = restart(page, lambda: page.click("#run-code"))
    assert page.text("#code-state") == "Showing your code"
    assert page.page.is_hidden("#error")
    assert_same_probes(edited, built_in)


STATES = {
    "push": "lesson=push_sum&question=5&latency=0.2",
    "pull": "lesson=push_sum&question=5&arm=pull&latency=0.2",
    "rounds": "lesson=rounds",
    "allreduce": "lesson=straggler",
    "gossip": "lesson=straggler&arm=gossip&slowdown=5",
    "own_allreduce": "lesson=scenario&arm=allreduce",
    "own_gossip": "lesson=scenario",
}


@pytest.mark.skipif(shutil.which("npm") is None, reason="npm is not installed")
@pytest.mark.sample("0-pull-0", "1-allreduce-300", "2-rounds-300")
@pytest.mark.parametrize("delay_ms", [0, 300])
@pytest.mark.parametrize("state", STATES)
@pytest.mark.parametrize("seed", range(3))
def test_random_actions_never_change_the_past(page, seed, state, delay_ms, monkeypatch):
    draws = random.Random(f"{seed} {state}")
    watch(page, f"{STATES[state]}&everything=1", delay_ms)
    arms = page.page.locator("#control-arm option").evaluate_all("all => all.map(it => it.value)")
    favourites = favourite_targets(page, draws)
    switch_at = draws.randrange(4, 12)

    for number in range(12):
        if number == switch_at and arms:
            arms.remove(page.page.input_value("#control-arm"))
            paused_s = clock_s(page)
            restart(page, lambda: page.choose("arm", draws.choice(arms)))
            page.page.locator("#cursor").fill(f"{paused_s:g}")
            assert_cuts_are_drawn(page)
            favourites = favourite_targets(page, draws)

        before = clicks_of(page)
        actions = draws.choices(["toggle", "step", "step", "wait", "click"], k=3)
        if "click" in actions:  # only one, since further ones may undo it
            actions = [action for action in actions if action != "click"]
            actions.insert(draws.randint(0, len(actions)), "click")

        has_reason = False
        for action in actions:
            if action == "toggle":
                page.page.evaluate(TOGGLE)
            elif action == "step":
                press(page, "#forward")
            elif action == "wait":
                page.page.wait_for_timeout(draws.choice((50, 400)))
            else:
                press(page, f"#{draws.choice(favourites)}")
                has_reason = page.page.is_visible("#about-click")
        page.settle()

        has_reason = has_reason or page.page.evaluate("reasons.splice(0).length > 0")
        assert "click" not in actions or has_reason or clicks_of(page) != before, (actions, page.page.url)
        assert page.page.evaluate("violations") == [], (actions, page.page.url)

    if not state.startswith("own"):  # the browser's engine has no PyTorch
        assert_unchanged_code_gives_the_same(page, monkeypatch)


def test_a_step_without_a_next_event_stays_and_the_next_click_restarts_the_worker(page):
    watch(page, "lesson=straggler&everything=1&t=10")
    for _ in range(2):
        page.click("#worker-1")
    stopped_s = clock_s(page)
    for _ in range(30):
        press(page, "#forward")
    assert clock_s(page) >= stopped_s >= 10
    assert any(click.startswith("stop_1") for click in clicks_of(page))

    page.click("#worker-1")
    assert "stopped" not in page.page.text_content("#worker-1")
    assert page.page.evaluate("violations") == []


def test_a_task_says_beforehand_that_its_click_restarts_the_run(page):
    page.open("lesson=push_sum&question=2")
    page.click("#choice-1")
    assert "restarts the run" in page.text(".task")


def test_the_player_waits_at_a_click_until_its_run_arrives(page):
    watch(page, "lesson=straggler&arm=gossip&everything=1&t=3", delay_ms=1500)
    page.page.evaluate(TOGGLE)
    press(page, "#worker-1")
    clicked_s = clock_s(page)
    page.page.wait_for_timeout(700)
    assert clock_s(page) == clicked_s

    page.settle()
    page.page.wait_for_function(f"() => document.getElementById('cursor').value > {clicked_s + 0.2}")


def test_a_click_at_the_end_of_a_partly_computed_run_points_to_more(page, monkeypatch):
    # A budget of 100 events. One in real time could end before the first probe, so that no worker is drawn.
    monkeypatch.setattr("gossim.interactive.local_engine.time", SimpleNamespace(monotonic=count(1).__next__))
    monkeypatch.setitem(BUDGETS_S, "preview", 100)
    monkeypatch.setitem(BUDGETS_S, "run", 100)
    page.open("lesson=straggler&everything=1")
    page.page.press("#cursor", "End")
    page.click("#worker-1")
    assert "Compute more of it" in page.text("#about-click")


def test_the_notice_of_a_click_follows_the_run_and_a_click_keeps_its_length(page, monkeypatch):
    monkeypatch.setattr("gossim.interactive.local_engine.time", SimpleNamespace(monotonic=count(1).__next__))
    for kind, events in {"preview": 100, "run": 200, "more": 100_000}.items():
        monkeypatch.setitem(BUDGETS_S, kind, events)
    page.open("lesson=straggler&everything=1")
    page.page.press("#cursor", "End")
    page.click("#worker-1")
    page.click("#more")
    assert page.page.is_hidden("#about-click")

    page.page.locator("#cursor").fill("1")
    page.click("#worker-1")
    assert clicks_of(page) == ["slow_1_1"]
    assert page.page.get_attribute("#cursor", "max") == "60"


def test_a_cut_that_freezes_an_allreduce_is_drawn_and_can_be_repaired(page):
    page.open("lesson=straggler&question=3&arm=allreduce&click=cut_0-1_5&click=cut_2-6_0_3&t=30&everything=1")
    assert page.page.locator(".link.cut").count() == 1
    assert "All are waiting for the link 0–1." in page.text("#story")

    page.click("#link-0-1")
    assert "cut_0-1_5_30" in clicks_of(page)
    press(page, "#forward")
    assert clock_s(page) > 30
    assert "waiting" not in page.text("#story")


def drawn_links(page):
    return set(page.page.locator(".link[id]:not(.only-cut)").evaluate_all("all => all.map(it => it.id)"))


def test_the_ring_of_an_allreduce_is_drawn_and_can_be_cut(page):
    ring = {"link-0-7", *(f"link-{worker}-{worker + 1}" for worker in range(7))}
    page.open("lesson=straggler&everything=1&t=4.2")
    assert drawn_links(page) == ring
    assert page.page.locator(".hub").count() == 0
    assert page.page.locator("#graph .message").count() == 8

    page.click("#link-0-1")
    page.page.press("#cursor", "End")
    assert "All are waiting for the link 0–1." in page.text("#story")

    page.open("lesson=straggler&everything=1&backup=1&click=stop_3_5&t=9")
    assert drawn_links(page) == ring | {"link-2-4"}


def test_an_allreduce_through_a_server_has_a_hub(browser):
    algorithm = {"name": "allreduce", "collective": "parameter_server"}
    data = LESSONS["sgd"].definition["scenario"] | {"arms": {"only": {"algorithm": algorithm}}, "until": {"time_s": 3}}
    with closing(gossim.lab(data)) as lab, closing(Page(browser, lab.url)) as page:
        page.open()
        assert page.page.text_content(".hub") == "server"
        assert page.page.locator("#graph .link").count() == 8


def test_an_allreduce_waits_only_for_the_cut_links_that_it_uses(page):
    page.open("lesson=straggler&click=cut_0-1_5_20&click=cut_2-7_7&click=cut_4-5_5&t=12&everything=1")
    assert page.page.locator(".link.cut").count() == 3
    assert "All are waiting for the link 0–1 and the link 4–5." in page.text("#story")
    page.page.locator("#cursor").fill("30")
    assert "All are waiting for the link 4–5." in page.text("#story")


def test_a_line_says_for_whom_an_allreduce_waits_and_back_leads_to_the_last_event(page):
    page.open("lesson=straggler&everything=1&click=stop_3_5&t=30")
    page.click("#forward")
    assert "All are waiting for worker 3." in page.text("#story")
    page.click("#back")
    assert page.text("#clock") == "4.1 s"
    assert "all will wait for worker 3." in page.text("#story")
    page.click("#back")
    assert page.text("#clock") == "2.6 s"
    assert "wait" not in page.text("#story")


def test_a_restarted_worker_of_an_allreduce_fetches_x(page):
    page.open("lesson=straggler&backup=1&click=stop_3_5_20&t=20.7&everything=1")
    page.click("#forward")
    assert page.text("#story").startswith("Worker 3 fetches x from 5, and applies the mean gradient.")
    page.click("#forward")
    assert page.text("#story").startswith("Worker 0 takes a step.")


def test_the_address_keeps_the_view_and_the_grey_run(browser, page):
    page.open("lesson=straggler&everything=1")
    page.choose("slowdown", "5")
    page.click("#view-plane")
    with closing(Page(browser, page.url)) as other:
        other.open(urlsplit(page.page.url).fragment)
        assert other.page.get_attribute("#view-plane", "aria-pressed") == "true"
        grey = [each.page.locator("#measure .before").get_attribute("d") for each in (page, other)]
    assert grey[0] == grey[1]


def test_the_page_shows_the_weight_of_the_gradients_of_a_straggler(page):
    page.open("lesson=straggler&question=5&slowdown=5")
    page.page.press("#cursor", "End")
    worker, gradients, weight = map(int, re.findall(r"\d+", page.text("#shares")))
    assert (worker, gradients) == (7, 3)
    assert weight == pytest.approx(100 / 8, abs=3)
