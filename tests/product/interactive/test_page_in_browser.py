"""The playground in Chromium, with every other host blocked: each lesson by clicking, against `gossim run`."""

from __future__ import annotations

import re
import shutil
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any
from urllib.parse import quote

import pytest

import gossim
from support.browser import CHROMIUM
from support.playground import LESSONS, STARTERS, WITH_QUESTIONS, traced
from support.playground_page import BUDGETS_S, STORED_SLOWDOWNS, Page, build, hosted_widget, launched, static_host
from support.reports import EVIL
from support.speed import LONGEST_S

sync_api = pytest.importorskip("playwright.sync_api")
Axe = pytest.importorskip("axe_playwright_python.sync_playwright").Axe

pytestmark = [
    pytest.mark.system,
    pytest.mark.skipif(CHROMIUM is None, reason="Chromium is not installed"),
    pytest.mark.skipif(shutil.which("npm") is None, reason="npm is not installed"),
]


@pytest.fixture(scope="module")
def browser() -> Iterator[Any]:
    with sync_api.sync_playwright() as playwright, closing(launched(playwright)) as chromium:
        yield chromium


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory, request: pytest.FixtureRequest) -> Iterator[str]:
    """The address of a new build, in a subfolder as in the manual."""
    folder = tmp_path_factory.mktemp("site")
    has_slow_tests = any(test.get_closest_marker("slow") for test in request.session.items)
    build(folder / "playground", None if has_slow_tests else ["start", "push_sum"])
    with static_host(folder) as url:
        yield f"{url}playground/"


@pytest.fixture(scope="module")
def shared_page(browser: Any, site: str) -> Iterator[Page]:
    """One page for all tests, because its engine takes seconds to start."""
    with closing(Page(browser, site)) as opened:
        yield opened


@pytest.fixture
def page(shared_page: Page) -> Iterator[Page]:
    yield shared_page
    shared_page.page.set_viewport_size({"width": 1280, "height": 720})
    shared_page.open("lesson=sgd")
    shared_page.show_everything(False)
    assert not shared_page.problems


@pytest.fixture
def without_python(browser: Any, site: str) -> Iterator[Page]:
    """A page whose engine never arrives."""
    with closing(Page(browser, site)) as opened:
        opened.page.context.route("**/worker.js", lambda route: None)
        yield opened


def test_the_page_opens_with_the_race_and_one_slider(without_python: Page) -> None:
    page = without_python
    page.open()
    assert page.visible_controls() == ["slowdown"]
    assert page.page.get_attribute("main", "data-engine") == "off"
    for slowdown in STORED_SLOWDOWNS:
        page.choose("slowdown", slowdown)
        assert "finished" not in page.text("#race")
        page.page.press("#cursor", "End")
        for arm in ("allreduce", "gossip"):
            reached_s = traced("start", arm=arm, values={"slowdown": slowdown})["target"]["reached_s"]
            assert page.text(f"#lane-{arm} .result") == f"finished after {reached_s:g} s"
    assert page.text(".winner h2") == "Gossip"


@pytest.mark.slow
def test_the_switch_to_pull_keeps_the_slow_worker(without_python):
    page = without_python
    page.open("lesson=push_sum&question=2&click=slow_7_0")
    page.show_everything()
    page.choose("arm", "pull")
    assert "arm=pull&click=slow_7_0" in page.page.url
    assert page.page.get_attribute("main", "aria-busy") == "false"
    assert not page.page.is_visible("#queued")


@pytest.mark.slow
def test_the_last_answer_leads_to_the_summary(without_python):
    without_python.open("lesson=winner&question=4")
    without_python.answer(LESSONS["winner"].definition["questions"][-1])
    without_python.click("#go-on")
    assert "Next, " in without_python.text("#lesson")


@pytest.mark.sample("push_sum")
@pytest.mark.parametrize("lesson", WITH_QUESTIONS)
def test_a_lesson_by_clicking_needs_no_python(without_python: Page, lesson: str, tmp_path: Path) -> None:
    page = without_python
    page.open()
    page.click(f"#tab-{lesson}")
    for number, asked in enumerate(LESSONS[lesson].definition["questions"], 1):
        page.click(f"#question-{number}")
        assert set(page.visible_controls()) == {*asked["change"].get("values", {}), *asked.get("explore", ())}
        page.answer(asked)
        assert page.overflow() == []
        if lesson == "winner":
            assert page.text(".winner h2") == asked["choices"][asked["correct"]]
            continue
        page.show_everything()
        assert page.overflow() == []
        assert page.page.locator("#measure .before").count() == bool(asked["change"])
        page.assert_same_as_gossim_run(tmp_path / str(number))
        if page.page.is_visible("#alpha"):
            assert ("≠ 1" in page.text("#total")) == ((lesson, number) == ("push_sum", 3))
        page.show_everything(False)


@pytest.mark.slow
def test_what_the_tasks_suggest_is_stored_and_anything_else_waits_for_python(without_python: Page) -> None:
    page = without_python
    page.open("lesson=rounds&question=3")
    page.choose("weights", "0.4")
    assert page.text("#facts").startswith("w = 0.4, |λ₂| = 0.766")
    page.open("lesson=faults&loss=0.2&seed=2")
    assert page.text("#status") == "Loading Python…"
    assert page.page.is_visible("#status progress")
    page.page.click("#worker-1")
    assert page.page.is_visible("#queued")


@pytest.mark.slow
def test_a_disc_has_the_area_of_its_weight_and_the_weighted_sum_stays(page: Page) -> None:
    page.open("lesson=pair")
    page.page.press("#cursor", "End")
    sender, receiver = (float(page.page.get_attribute(f"#worker-{worker} .disc", "r")) for worker in (0, 1))
    assert (receiver / sender) ** 2 == pytest.approx(0.75 / 0.25, rel=0.01)
    page.open("lesson=push_sum")
    for _ in range(30):
        page.page.keyboard.press(".")
        assert page.text("#sums") == "Σαx / Σα = 35 / 1 = 35.00"


@pytest.mark.slow
def test_a_link_shows_the_controls_that_it_changes_and_the_switch_shows_all(page: Page) -> None:
    page.open("lesson=rounds&question=2&graph=star&seed=3")
    assert page.page.get_attribute("#tab-rounds", "aria-current") == "true"
    assert page.visible_controls() == ["graph", "weights", "seed"]
    page.show_everything()
    assert len(page.visible_controls()) == 7


@pytest.mark.slow
def test_the_editor_has_colours_and_keeps_what_was_typed(browser: Any, site: str) -> None:
    with closing(Page(browser, site)) as opened:
        opened.open("lesson=push_sum&question=3")
        opened.page.fill("#code:not([readonly])", f"import mine  # {EVIL}")
        assert opened.text("#editor .token.keyword") == "import"
        opened.click("#question-4")
        assert opened.page.input_value("#code") == STARTERS["gosgd_push"]
        opened.click("#question-3")
        opened.page.reload()
        opened.settle()
        opened.click("#choice-2")
        opened.click("#go-on")
        opened.click("#go-on")
        opened.click("#reset")
        assert opened.page.locator(".answer").count() == 0  # it would stand beside Σα = 1
        assert opened.page.input_value("#code") == f"import mine  # {EVIL}"
        opened.click("#restore-code")
        assert opened.page.input_value("#code") == STARTERS["gosgd_push"]
        opened.click("#methods summary")
        assert "w.random_peer()" in opened.text("#methods")


@pytest.mark.slow
def test_the_future_is_hidden_until_it_has_played(page: Page) -> None:
    page.open("lesson=rounds&question=2")
    assert page.page.get_attribute("#measure .future", "width") == "0"
    assert "target not reached yet" in page.text("#measure .reading")
    page.page.press("#cursor", "End")
    page.page.press("#cursor", "Home")
    assert float(page.page.get_attribute("#measure .future", "width")) > 100
    assert "target at 25 s; now" in page.text("#measure .reading")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("link", "missing"),
    [
        ("lesson=rounds&question=4&click=cut_0-7_30", "came too late"),
        ("lesson=rounds&question=4&click=cut_0-7_0&click=cut_3-4_0", "does not ask for"),
        ("lesson=rounds&question=4&click=cut_0-7_0&duration=40", "Still to set"),
        ("lesson=rounds&question=2&weights=0.5&graph=complete", "Still to set: graph: ring"),
        ("lesson=faults&loss=0.2&seed=13", "happen to end close to the mean"),
        ("lesson=straggler&question=3&slowdown=5&arm=allreduce", "about “gossip”"),
    ],
)
def test_a_run_that_does_not_show_the_answer_gets_none(page: Page, link: str, missing: str) -> None:
    page.open(link)
    page.click("#choice-1")
    page.page.press("#cursor", "End")
    assert missing in page.text("#missing")
    assert page.page.locator(".answer").count() == 0


@pytest.mark.slow
@pytest.mark.parametrize("number", [3, 4])
def test_an_edit_without_effect_gets_no_answer(page: Page, number: int) -> None:
    page.open(f"lesson=push_sum&question={number}&seed=1")
    page.click("#choice-1")
    page.run_code(STARTERS["gosgd_push"] + "\n")
    page.page.press("#cursor", "End")
    assert page.text("#missing") == LESSONS["push_sum"].definition["questions"][number - 1]["otherwise"]
    assert page.page.locator(".answer").count() == 0


def test_the_widget_runs_through_its_messages_alone(browser: Any) -> None:
    data = gossim.load("averaging").written() | {"title": f"</script>{EVIL}"}
    with closing(gossim.lab(data)) as lab, closing(Page(browser, "http://127.0.0.1/")) as opened:
        frame = hosted_widget(opened.page, lab)
        sync_api.expect(frame.locator("#lesson h2")).to_have_text(f"</script>{EVIL}")
        frame.locator("#tab-push_sum").click()
        frame.locator("#question-3").click()
        frame.locator("#choice-2").click()
        frame.get_by_role("button", name="Do it for me").click()
        frame.get_by_role("button", name="Skip to the end").click()
        assert "≠ 1" in frame.locator("#total").inner_text()
        frame.locator("#tab-rounds").click()
        frame.locator("#choice-3").click()
        frame.get_by_role("button", name="Do it for me").click()
        frame.get_by_role("button", name="Skip to the end").click()
        assert "target at 99 s" in frame.locator("#measure .reading").inner_text()
        assert repr(lab) == "<gossim lab>"  # it has no server


@pytest.mark.slow
def test_a_saved_lab_plays_from_its_file(browser: Any, tmp_path: Path) -> None:
    gossim.lab().save(tmp_path / "lab.html")
    with closing(Page(browser, (tmp_path / "lab.html").as_uri())) as opened:
        opened.open()
        assert opened.page.is_hidden("#error")
        opened.click("#tab-rounds")
        opened.page.press("#cursor", "End")
        assert "target at 25 s" in opened.text("#measure .reading")
        opened.page.press("#cursor", "Home")
        opened.click("#worker-1")
        assert "left out. This saved page has only the first run" in opened.text("#about-click")


@pytest.mark.slow
def test_the_race_plays_at_once_but_a_question_about_the_first_run_waits(browser: Any, site: str) -> None:
    with closing(Page(browser, site, plays=True)) as opened:
        opened.open()
        sync_api.expect(opened.page.locator("#lane-gossip")).to_contain_text("finished", timeout=1000 * LONGEST_S)
        opened.click("#go-on")
        assert (opened.text("#play"), opened.text("#clock")) == ("Play", "0.0 s")
        opened.click("#choice-1")
        opened.page.wait_for_selector(".answer")


@pytest.mark.slow
def test_a_link_leads_to_the_start_of_a_question_and_back_returns(page: Page) -> None:
    page.open("lesson=faults&question=4")
    page.show_everything()
    assert [page.page.input_value(f"#control-{key}") for key in ("arm", "stuck")] == ["rounds", "start"]
    page.choose("stuck", "no")
    page.click("#tab-sgd")
    page.page.go_back()
    sync_api.expect(page.page.locator("#control-stuck")).to_have_value("no")
    assert page.page.get_attribute("#question-4", "aria-current") == "true"


@pytest.mark.slow
def test_stepping_shows_each_merge_and_the_bar_is_always_full(page: Page) -> None:
    page.open("lesson=push_sum&loss=0.2")
    stories = []
    for _ in range(30):
        page.page.keyboard.press(".")
        stories.append(page.text("#story"))
        widths = page.page.eval_on_selector_all("#alpha .bar span", "all => all.map(part => part.style.width)")
        assert sum(float(width.removesuffix("%")) for width in widths) == pytest.approx(100, abs=1e-3)
        assert page.text("#total") == ("Σα + lost = 1" if any("is lost" in each for each in stories) else "Σα = 1")
    merges = [story.split("x ← ")[1].strip() for story in stories if "x ← " in story]
    assert merges
    assert any("is lost" in story for story in stories)
    assert any("and merges" in story for story in stories)
    assert not any("and sends" in story for story in stories)  # push-sum sends first
    for formula in merges:
        terms, result = formula.split(" = ")
        products = [float(factor) * float(x) for factor, x in (term.split(" × ") for term in terms.split(" + "))]
        assert sum(products) == pytest.approx(float(result), rel=0.01)


@pytest.mark.slow
def test_the_keyboard_slows_stops_and_restarts_a_worker_and_the_link_keeps_it(page: Page, tmp_path: Path) -> None:
    page.open("lesson=rounds&t=2")
    page.page.focus("#worker-0")
    page.page.keyboard.press("ArrowRight")
    for time_s, badge in ((4, "1: 5× slower"), (9, "1: stopped"), (12, "")):
        page.page.keyboard.press("Enter")
        page.settle()
        assert page.page.text_content("#worker-1 .badge") == badge
        page.page.locator("#cursor").evaluate(f"it => {{ it.value = {time_s}; it.dispatchEvent(new Event('input')) }}")
    page.page.press("#link-4-5", "Enter")
    page.settle()
    fragment = page.page.url.split("#")[1]
    clicks = "click=slow_1_2.1_4.1&click=stop_1_4.1_9.1&click=cut_4-5_12.1"
    assert fragment == f"lesson=rounds&{clicks}&t=12.1&before=lesson%3Drounds"
    shown = page.page.text_content("#graph")
    page.open("lesson=sgd")
    page.open(fragment)
    assert page.page.text_content("#graph") == shown
    page.show_everything()
    page.assert_same_as_gossim_run(tmp_path / "clicks")


@pytest.mark.slow
def test_code_in_a_link_runs_only_after_a_click_and_stays_text(page: Page) -> None:
    code = f"print({EVIL!r})\n{STARTERS['gosgd_push']}"
    page.open(f"lesson=push_sum&code={quote(code)}")
    assert page.page.input_value("#code") == code
    page.show_everything()
    page.choose("p", "0.5")
    assert "has not run" in page.text("#editor-notice")
    assert page.page.is_hidden("#output")
    page.click("#run-code")
    assert page.text("#output").strip() == EVIL
    page.open(f"lesson=rounds&graph={quote(EVIL)}")
    assert EVIL[:30] in page.text("#error")
    page.click("#reset")
    assert page.page.is_hidden("#error")


@pytest.mark.slow
def test_code_in_a_link_keeps_its_moment(page: Page) -> None:
    page.open(f"lesson=push_sum&t=12&code={quote(STARTERS['gosgd_push'])}")
    page.click("#run-code")
    assert (page.text("#code-state"), page.text("#clock")) == ("Showing your code", "12.0 s")
    page.click("#run-code")
    assert page.text("#clock") == "0.0 s"


def test_a_missing_yield_or_type_gets_one_sentence_and_its_line(page: Page) -> None:
    page.open("lesson=push_sum&question=3")
    page.run_code(STARTERS["gosgd_push"].replace("yield from ", ""))
    assert page.text("#output") == "Line 9: `w.compute_gradient` waits for its result: write `yield from` before it"
    page.run_code(STARTERS["gosgd_push"].replace(": float", ""))
    assert page.text("#output") == "Line 5: `push_probability` needs a type: write `push_probability: float = 1.0`"
    assert page.text(".pce-line.wrong").strip() == "push_probability = 1.0"


SLIPS = {
    ("float", "flaot"): "Line 5: 'flaot' is not defined; did you mean 'float'?",  # codespell:ignore
    ("weighted", "weigted"): "Line 4: did you mean 'weighted'?",
    ("w.step(g)", "yield"): "Line 10: `yield` needs something to wait for",
    ("w.alpha = ", "w.aplha = "): "Line 12: `w` has no attribute 'aplha'; did you mean 'alpha'?",  # codespell:ignore
    ("w.random_peer()", "w.random_peer"): "Line 13: `w.random_peer` is a method",
}


@pytest.mark.slow
def test_an_error_marks_its_line_and_an_endless_loop_can_be_stopped(page: Page) -> None:
    page.open("lesson=push_sum&question=3")
    page.click("#question-3")
    page.run_code(STARTERS["gosgd_push"].replace("w.step(g)", "w.step(h)"))
    assert page.text("#output").startswith("Line 10: 'h' is not defined")
    assert page.text(".pce-line.wrong").strip() == "w.step(h)"
    for (old, new), message in SLIPS.items():
        page.run_code(STARTERS["gosgd_push"].replace(old, new, 1))
        assert page.text("#output").startswith(message)
    page.page.fill("#code", STARTERS["gosgd_push"].replace("w.step(g)", "while True: pass"))
    page.page.click("#run-code")
    page.click("#stop")
    assert "was stopped" in page.text("#error")
    page.run_code(STARTERS["gosgd_push"])
    assert page.page.is_hidden("#error")


@pytest.mark.slow
@pytest.mark.parametrize("width", [1280, 390])
@pytest.mark.parametrize("lesson", LESSONS)
def test_a_lesson_fits_the_screen_and_is_accessible(page: Page, lesson: str, width: int) -> None:
    page.page.set_viewport_size({"width": width, "height": 720})
    page.open(f"lesson={lesson}")
    if lesson in WITH_QUESTIONS:
        page.click("#choice-1")
        assert page.overflow() == []
        page.show_everything()
    if page.page.is_visible("#toggle-editor"):
        page.click("#toggle-editor")
    assert page.overflow() == []
    violations = Axe().run(page.page).response["violations"]
    assert [(each["id"], [node["target"] for node in each["nodes"]]) for each in violations] == []


@pytest.mark.slow
def test_the_lab_shows_a_neural_network_with_names_as_text(browser: Any) -> None:
    data = gossim.load("straggler").written() | {"title": EVIL, "until": {"time_s": 1}}
    data["arms"][EVIL] = data["arms"].pop("allreduce")
    with closing(gossim.lab(data)) as lab, closing(Page(browser, lab.url)) as opened:
        opened.open()
        assert opened.text("#lesson h2") == EVIL
        assert "random projection" in opened.text("#view .reading")
        opened.choose("arm", EVIL)
        opened.click("#worker-2")
        assert opened.page.is_hidden("#error")
        assert opened.overflow() == []
        opened.click("#toggle-editor")
        assert opened.page.is_disabled("#run-code")


@pytest.mark.slow
def test_the_lab_says_how_to_get_the_editor(browser: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("GOSSIM_PLAYGROUND_CACHE", str(tmp_path))
    with closing(gossim.lab()) as lab, closing(Page(browser, lab.url)) as opened:
        opened.open("lesson=push_sum&question=3")
        assert "python -m gossim.interactive" in opened.text("#editor-notice")
        opened.click("#choice-2")
        assert "Press “Do it for me”" in opened.text("#missing")
        opened.click("#go-on")
        opened.click("#go-on")
        assert "≠ 1" in opened.text("#total")  # the lesson's own edit runs anyway
        assert opened.page.is_visible(".answer.right")


def test_a_run_that_the_lab_cuts_short_can_continue(browser: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    with closing(gossim.lab("averaging")) as lab, closing(Page(browser, lab.url)) as opened:
        for kind in ("preview", "run"):
            monkeypatch.setitem(BUDGETS_S, kind, 1e-9)
        opened.open()
        assert "only the first" in opened.text(".notes")
        opened.click("#more")
        assert "only the first" not in opened.text("#lesson")
        assert opened.page.locator("#more").count() == 0
        assert_address_shows_the_same(browser, opened)
        opened.open("t=5")  # as if from a faster machine
        assert opened.text("#clock") == "5.0 s"


@pytest.mark.slow
@pytest.mark.usefixtures("site")
def test_the_lab_runs_code_in_the_browser(browser: Any, tmp_path: Path) -> None:
    with closing(gossim.lab()) as lab, closing(Page(browser, lab.url)) as opened:
        posted = []
        opened.page.on("request", lambda request: posted.append(request.post_data or ""))
        opened.open("lesson=scenario")
        opened.click("#toggle-editor")
        opened.run_code(STARTERS["dpsgd"].replace("w.x,", "0.99 * w.x,"))
        opened.assert_same_as_gossim_run(tmp_path / "edited")
        assert not any("gossip" in body for body in posted)


def test_a_second_page_does_not_end_the_race_of_the_first(browser: Any) -> None:
    with (
        closing(gossim.lab()) as lab,
        closing(Page(browser, lab.url)) as first,
        closing(Page(browser, lab.url)) as second,
    ):
        second.open("lesson=pair")
        with first.page.expect_request(lambda request: '"gossip"' in (request.post_data or "")):
            first.page.goto(lab.url)
        second.page.evaluate("location.hash = 'lesson=rounds'")
        first.settle()
        first.page.press("#cursor", "End")
        assert first.page.locator(".winner h2").all_inner_texts() == ["Gossip"]


def test_a_race_with_an_incomplete_lane_names_no_winner(browser: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    def cut_gossip_short(route: Any) -> None:
        if route.request.post_data_json["arm"] == "gossip":
            monkeypatch.setattr("gossim.interactive.trace.MAX_EVENTS", 100)
        route.continue_()

    with closing(gossim.lab()) as lab, closing(Page(browser, lab.url)) as opened:
        opened.page.route("**/run", cut_gossip_short)
        opened.open()
        opened.page.press("#cursor", "End")
        assert opened.page.locator(".winner").count() == 0
        assert opened.text("#lane-gossip .result").startswith("computed only up to")


@pytest.mark.slow
def test_a_ring_bypasses_a_worker_only_while_it_is_down(browser: Any) -> None:
    with closing(gossim.lab()) as lab, closing(Page(browser, lab.url)) as opened:
        opened.open("lesson=straggler&backup=1&click=stop_3_5_12&t=9&everything=1")
        assert opened.page.locator("#link-2-4:not(.only-cut)").count() == 1
        opened.page.locator("#cursor").fill("20")
        assert opened.page.locator("#link-2-4.only-cut").count() == 1


def test_a_cut_changes_nothing_before_its_click(browser: Any) -> None:
    def values_at(time_s: int) -> list[str]:
        opened.page.locator("#cursor").fill(str(time_s))
        return opened.page.locator("#graph .value").all_text_contents()

    with closing(gossim.lab()) as lab, closing(Page(browser, lab.url)) as opened:
        opened.open("lesson=push_sum&question=5&latency=0.2")
        before = [values_at(time_s) for time_s in (2, 10, 20)]
        opened.page.press("#link-0-1", "Enter")
        opened.settle()
        assert "click=cut_0-1_20" in opened.page.url
        assert [values_at(time_s) for time_s in (2, 10, 20)] == before


def stories_of_steps(opened: Page, steps: int) -> list[tuple[str, list[str]]]:
    """Go back to before the first event. Then return the story and the workers' numbers after each step."""
    opened.page.press("#cursor", "Home")
    while "Click a worker" not in opened.text("#story"):
        opened.page.keyboard.press(",")

    stories = []
    for _ in range(steps):
        opened.page.keyboard.press(".")
        numbers = opened.page.locator("#graph :is(.value, .weight)").all_text_contents()
        stories.append((f"{opened.text('#clock')}: {opened.text('#story')}", numbers))
    return stories


@pytest.mark.parametrize("target", ["link", "worker"])
def test_a_click_after_a_merge_keeps_every_event_up_to_the_cursor(browser: Any, target: str) -> None:
    with closing(gossim.lab()) as lab, closing(Page(browser, lab.url)) as opened:
        opened.open("lesson=push_sum&question=5&arm=pull&latency=0.2")
        opened.show_everything()
        stories = stories_of_steps(opened, 30)
        steps = max(number for number, (story, _) in enumerate(stories, 1) if "x ← " in story)
        shown = stories_of_steps(opened, steps)
        merge = re.search(r"Worker (\d) .*merges a message from (\d)", shown[-1][0])
        assert merge
        ends = "-".join(sorted(merge.groups()))

        # A second click stops the worker.
        for selector in [f"#link-{ends}"] if target == "link" else [f"#worker-{merge[1]}"] * 2:
            opened.page.press(selector, "Enter")
            opened.settle()
        assert ("click=cut" if target == "link" else "click=stop") in opened.page.url
        assert stories_of_steps(opened, steps) == shown


def test_a_click_takes_effect_at_the_start_until_an_event_was_stepped_to(browser: Any) -> None:
    with closing(gossim.lab()) as lab, closing(Page(browser, lab.url)) as opened:
        opened.open("lesson=rounds")
        opened.show_everything()
        opened.click("#worker-1")
        assert "click=slow_1_0&" in opened.page.url
        stories_of_steps(opened, 1)
        assert opened.text("#clock") == "0.0 s"
        opened.click("#worker-2")
        assert "click=slow_2_0.1&" in opened.page.url


def test_a_click_after_the_end_keeps_the_earlier_ones_and_says_why(browser: Any) -> None:
    with closing(gossim.lab()) as lab, closing(Page(browser, lab.url)) as opened:
        opened.open("lesson=push_sum&click=stop_1_10")
        opened.page.press("#cursor", "End")
        address = opened.page.url
        for selector in ("#worker-1", "#link-0-1"):
            opened.page.press(selector, "Enter")
            opened.settle()
            assert opened.page.url == address
            assert opened.page.get_by_text("The run is over").is_visible()
        assert opened.page.text_content("#worker-1 .badge") == "1: stopped"
        opened.page.press("#cursor", "Home")
        assert opened.page.is_hidden("#about-click")


def assert_address_shows_the_same(browser: Any, opened: Page) -> None:
    with closing(Page(browser, opened.url)) as other:
        other.open(opened.page.url.split("#")[1])
        for part in ("#clock", "#story", "#graph", "#charts"):
            assert other.page.text_content(part) == opened.page.text_content(part)


@pytest.mark.parametrize("buttons", [["#forward"] * 3, ["#back"] * 3, ["#choice-1", "#go-on"]], ids="".join)
def test_the_address_keeps_a_step_and_a_skip(browser: Any, buttons: list[str]) -> None:
    with closing(gossim.lab("averaging")) as lab, closing(Page(browser, lab.url)) as opened:
        opened.open("lesson=pair" if "#go-on" in buttons else "lesson=scenario")
        for button in buttons:
            opened.click(button)
        assert_address_shows_the_same(browser, opened)


def test_the_address_keeps_the_switch(browser: Any) -> None:
    with closing(gossim.lab()) as lab, closing(Page(browser, lab.url)) as opened:
        opened.open("lesson=rounds")
        for shows in (True, False):
            opened.show_everything(shows)
            with closing(Page(browser, lab.url)) as other:
                other.open(opened.page.url.split("#")[1])
                assert other.page.is_checked("#everything") == shows
                assert other.visible_controls() == opened.visible_controls()
                assert other.page.is_hidden("#error")


def test_the_address_keeps_the_end_of_a_run_that_has_played(browser: Any) -> None:
    with closing(gossim.lab()) as lab, closing(Page(browser, lab.url)) as opened:
        opened.open("lesson=pair&t=2.9")
        opened.click("#play")
        opened.page.wait_for_selector("#play:text('Replay')")
        assert_address_shows_the_same(browser, opened)


def test_more_is_offered_only_once(browser: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    for kind in BUDGETS_S:
        monkeypatch.setitem(BUDGETS_S, kind, 1e-9)
    with closing(gossim.lab("averaging")) as lab, closing(Page(browser, lab.url)) as opened:
        opened.open()
        opened.click("#more")
        assert "only the first" in opened.text(".notes")
        assert opened.page.locator("#more").count() == 0


def test_the_workers_and_the_player_fit_the_first_screen_of_a_phone(browser: Any) -> None:
    with closing(gossim.lab("averaging")) as lab, closing(Page(browser, lab.url, width=390)) as opened:
        opened.open()
        for part in ("#cluster", "#play", "#cursor"):
            sync_api.expect(opened.page.locator(part)).to_be_in_viewport(ratio=1)
        assert opened.page.locator("#tab-pair").bounding_box()["width"] >= 44


def test_a_formula_wraps(browser: Any) -> None:
    with closing(gossim.lab()) as lab, closing(Page(browser, lab.url)) as opened:
        opened.page.set_viewport_size({"width": 1280, "height": 800})
        opened.open("lesson=straggler&question=2&everything=1&t=10")
        for _ in range(10):
            opened.page.keyboard.press(".")
            assert opened.text("#story .formula").count("×") == 4
            assert opened.page.locator("#story").evaluate("it => it.scrollHeight <= it.clientHeight")


def test_a_badge_covers_no_number_of_a_light_worker(browser: Any) -> None:
    with closing(gossim.lab()) as lab, closing(Page(browser, lab.url)) as opened:
        opened.open("lesson=push_sum&question=5&click=slow_7_0&t=40")
        badge = opened.page.locator("#worker-7.small .badge").bounding_box()
        for text in opened.page.locator("#worker-7 :is(.value, .weight):not(:empty)").all():
            assert text.bounding_box()["y"] > badge["y"] + badge["height"]


def test_the_labels_of_heavy_workers_cover_no_text_around_the_graph(browser: Any) -> None:
    labels_outside = """graph => {
        const {top, bottom} = graph.getBoundingClientRect()
        const cursor = document.getElementById("cursor")
        const outside = new Set()
        for (let step = 0; step <= 100; step++) {
            cursor.value = cursor.max * step / 100
            cursor.dispatchEvent(new Event("input"))
            for (const label of graph.querySelectorAll(".badge, .index")) {
                const box = label.getBoundingClientRect()
                if (box.height && (box.top < top || box.bottom > bottom)) outside.add(label.textContent)
            }
        }
        return [...outside]
    }"""
    data = gossim.load("straggler").written() | {"until": {"time_s": 3}}
    with closing(gossim.lab(data)) as lab, closing(Page(browser, lab.url)) as opened:
        opened.open("click=slow_0_0")
        assert "9,610 parameters" in opened.text("#projection")
        assert opened.page.locator("#graph").evaluate(labels_outside) == []
