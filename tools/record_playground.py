"""Record the pictures of the playground for the README and the manual: `python -m tools.record_playground`.

It needs Chromium.
"""

from __future__ import annotations

import io
import shutil
from contextlib import closing
from pathlib import Path

from PIL import Image
from playwright.sync_api import Page, sync_playwright

import gossim

FIGURES = Path(__file__).parents[1] / "docs" / "assets"

FRAMES_PER_SECOND = 6
PACE = 16
"""Simulated seconds per second of the recording."""

PAUSE_MS = 2500
COLOURS = 48

SEEK = "time => { cursor.value = time; cursor.dispatchEvent(new Event('input')) }"
FOR_RECORDING = "() => { document.getElementById('go-on').hidden = true; play.hidden = true }"


def open_link(page: Page, url: str) -> None:
    page.goto("about:blank")
    page.goto(url)
    page.wait_for_selector("main[aria-busy=false]")


def record_race(page: Page, path: Path) -> None:
    """Write the race as an animated GIF, with one palette for all frames."""
    page.evaluate(FOR_RECORDING)
    end_s = float(page.get_attribute("#cursor", "max") or 0)
    times_s = [frame * PACE / FRAMES_PER_SECOND + 0.3 for frame in range(int(end_s * FRAMES_PER_SECOND / PACE))]
    frames = []
    for time_s in (*times_s, end_s):
        page.evaluate(SEEK, time_s)
        frames.append(Image.open(io.BytesIO(page.locator("main").screenshot(animations="disabled"))).convert("RGB"))
    palette = frames[-1].quantize(COLOURS, Image.Quantize.FASTOCTREE)
    first, *others = (frame.quantize(palette=palette, dither=Image.Dither.NONE) for frame in frames)
    durations_ms = [1000 // FRAMES_PER_SECOND] * len(others) + [PAUSE_MS]
    first.save(path, save_all=True, append_images=others, duration=durations_ms, loop=0)


def main() -> None:
    with closing(gossim.lab()) as lab, sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        page = browser.new_page(viewport={"width": 1050, "height": 600}, reduced_motion="reduce")
        open_link(page, lab.url)
        record_race(page, FIGURES / "race.gif")
        page.set_viewport_size({"width": 1280, "height": 720})
        open_link(page, f"{lab.url}#lesson=push_sum&question=2&click=slow_7_0&t=9.4")
        page.click("#choice-1")
        page.screenshot(path=FIGURES / "playground.png")


if __name__ == "__main__":
    main()
