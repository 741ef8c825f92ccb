"""The static page and its Python engine in Firefox.

Playwright cannot drive Debian's build, so a second page uses the playground in a frame, and prints what it shows.
"""

from __future__ import annotations

import json
import shutil
from pathlib import Path

import pytest

from support.playground import STARTERS, traced
from support.playground_page import build, shown_number, static_host
from support.processes import started
from support.speed import LONGEST_S

FIREFOX = shutil.which("firefox-esr")

pytestmark = [
    pytest.mark.system,
    pytest.mark.skipif(FIREFOX is None, reason="firefox-esr is not installed"),
    pytest.mark.skipif(shutil.which("npm") is None, reason="npm is not installed"),
]

PREFERENCES = """
user_pref("browser.dom.window.dump.enabled", true);
user_pref("network.dns.disabled", true);
"""
"""A page can print to the terminal, and no host is resolved."""

STUDENT = """<!doctype html><meta charset="utf-8">
<iframe width="1280" height="720" src="playground/#lesson=push_sum&question=4&t=0"></iframe>
<script type="module">
const deadline = Date.now() + 1000 * LONGEST_S
const find = selector => frames[0].document.querySelector(selector)
async function ready(selector) {
  while (!(find("main[aria-busy=false]") && find(selector))) {
    if (Date.now() > deadline) throw Error(`${selector} is missing from ${find("body").innerText}`)
    await new Promise(resolve => setTimeout(resolve, 50))
  }
  return find(selector)
}
async function use() {
  const worker = await ready("#worker-3")
  worker.dispatchEvent(new Event("click"))
  const editor = await ready("#code:not([readonly])")
  editor.value = CODE
  find("#run-code").click()
  const cursor = await ready("#cursor")
  cursor.value = cursor.max
  cursor.dispatchEvent(new Event("input"))
  const parts = ["#error", "#worker-3 .badge", "#measure .reading"]
  return Object.fromEntries(parts.map(part => [part, find(part).textContent]))
}
const shown = await use().catch(error => ({"#error": String(error)}))
dump(`shown: ${JSON.stringify(shown)}\\n`)
</script>"""


def test_edited_code_runs_after_a_click_as_in_cpython(tmp_path: Path) -> None:
    code = STARTERS["gosgd_push"].replace("message.alpha / w.alpha", "0.5")
    build(tmp_path / "playground", ["start"])
    student = STUDENT.replace("LONGEST_S", str(LONGEST_S)).replace("CODE", json.dumps(code))
    (tmp_path / "index.html").write_text(student)
    profile = tmp_path / "profile"
    profile.mkdir()
    (profile / "user.js").write_text(PREFERENCES)

    with static_host(tmp_path) as url, started([FIREFOX, "--headless", "--profile", str(profile), url]) as firefox:
        line = next(line for line in firefox.stdout if line.startswith("shown: "))
    shown = json.loads(line.removeprefix("shown: "))

    probes = traced("push_sum", code, clicks=[{"kind": "slow", "workers": [3], "from_s": 0}])["probes"]
    assert shown["#error"] == ""
    assert shown["#worker-3 .badge"] == "3: 5× slower"
    assert probes["mean_error"][-1] == shown_number(shown["#measure .reading"])
