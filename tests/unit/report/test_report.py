"""The report of a run has the right content, treats names as plain text, and stays small."""

from __future__ import annotations

import html
import re
import shutil
import sys
from dataclasses import replace
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import yaml

import gossim
from gossim import InputError, Results
from gossim.analysis.answer import answer_html
from gossim.report import animation as animations
from gossim.report import animation_page
from gossim.report.animation import node_layout
from gossim.report.curves import tick_marks
from gossim.report.page import page, with_code
from support.algorithms import OWN_PUSH
from support.commands import gossim_command
from support.reports import EVIL, data_of, small_run, small_sweep, weight_at
from support.scenarios import BASE, only_arm

pytestmark = pytest.mark.system


@pytest.fixture(scope="module")
def results() -> Results:
    return small_run()


@pytest.fixture(scope="module")
def text(results: Results) -> str:
    return page(results)


def test_answer_table_and_scenario_are_in_the_page(results: Results, text: str) -> None:
    assert text.index(with_code(answer_html(results, details=True))) < text.index("Final results")
    assert re.search(r"Final results</h2>\s*<details><summary>[^<]*means", text)
    for steps in results.summary()["gradient_steps"]:
        assert f"<td>{steps:,.0f}" in text
    assert html.escape(results.scenario.to_yaml()) in text


def test_pages_have_file_names_instead_of_absolute_paths(tmp_path: Path) -> None:
    files = [tmp_path / "José's private data" / name for name in ("a/values.csv", "b/values.csv", "own.csv")]
    for file in files:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text("value\n1\n2\n")
    model = {"name": "average", "values": {"file": str(files[0])}}
    scenario = {"title": "Means", "workers": 2, "until": {"steps": 3}, "problem": {"model": model}, "arms": ["dpsgd"]}
    key = "problem.model.values.file"
    varied = gossim.run(scenario, vary={key: [str(file) for file in files[:2]]}, jobs=1)
    changed = gossim.run(gossim.load(scenario).override({key: str(files[2])}))

    assert "The figure trends" not in page(varied)
    for shown, name in ((varied, "b/values.csv"), (changed, "own.csv")):
        assert f"file: {name}" in page(shown)
        for text in (page(shown), animation_page(shown)):
            assert tmp_path.parent.name not in text
            assert "private data" not in text


def test_code_spans_end_at_tags_but_not_at_line_breaks() -> None:
    assert with_code("<p>`gossim<br>tune` or `a`</p>") == "<p><code>gossim<br>tune</code> or <code>a</code></p>"
    assert with_code("<td>a`</td><td>b`</td>") == "<td>a`</td><td>b`</td>"


def test_names_are_escaped(text: str) -> None:
    assert EVIL not in text
    assert html.escape(EVIL) in text
    assert [line["name"] for line in data_of(text)["arms"]] == ["push", EVIL, "alone"]


def test_nothing_is_fetched(text: str) -> None:
    outside = text.replace(re.findall(r"<script>(.*?)</script>", text, re.DOTALL)[0], "")
    assert not re.findall(r"<(?:link|img|script|iframe)[^>]*(?:src|href)=\"(?!data:)", outside)
    assert "default-src 'none'" in outside


def test_the_first_arm_is_drawn_last(results: Results, text: str) -> None:
    traces = data_of(text)["charts"][0]["figure"]["data"]
    assert traces[-1]["name"] == next(iter(results.scenario.arms))


@pytest.mark.parametrize(
    ("low", "high", "marks"),
    [
        (0.01, 5.0, [0.01, 0.1, 1.0]),
        (0.25, 2.3, [0.5, 1.0, 2.0]),
        (0.25, 1.35, [0.3, 0.4, 0.5, 0.7, 1.0]),
        (2.2, 2.4, None),
        (1e-12, 3.0, None),
    ],
)
def test_a_logarithmic_axis_has_a_few_round_marks(low: float, high: float, marks: list[float] | None) -> None:
    assert tick_marks(low, high) == (marks and pytest.approx(marks))


@pytest.mark.sample("1e+308")
@pytest.mark.parametrize("loss", [np.inf, 1e308])
def test_losses_too_large_to_average_are_reported_without_a_warning(results: Results, loss: float) -> None:
    endless = replace(results, probes=results.probes.assign(test_loss=loss))
    assert page(endless)
    assert results.scenario.repeats > 1
    assert (endless.summary()["test_loss"] == np.inf).all()


def test_the_animation_shows_what_the_tables_say(results: Results, text: str) -> None:
    animation = data_of(text)["animation"]
    push = animation["arms"][0]
    intervals = results.timeline[(results.timeline["arm"] == "push") & (results.timeline["seed"] == 0)]
    messages = intervals[intervals["activity"] == "message"].sort_values("start_s")
    arrived = pd.DataFrame(push["messages"]).query(f"there <= {animation['end_s']}")
    assert arrived["from"].tolist() == messages["worker"].tolist()
    assert arrived["to"].tolist() == messages["receiver"].tolist()
    assert np.allclose(arrived["alpha"], messages["alpha"], rtol=1e-3)
    assert np.allclose(arrived["there"], messages["end_s"], atol=animation["end_s"] / 10_000)
    worker = intervals[(intervals["worker"] == 1) & (intervals["activity"] != "message")].sort_values("start_s")
    assert push["activities"][1]["what"] == "".join(activity[0] for activity in worker["activity"])
    assert np.allclose(push["activities"][1]["from"], worker["start_s"], atol=animation["end_s"] / 10_000)
    states = results.workers[(results.workers["arm"] == "push") & (results.workers["seed"] == 0)]
    alpha = [[weight_at(each, time_s) for each in push["weights"]["workers"]] for time_s in push["probe_s"]]
    for column, shown in (("alpha", alpha), ("distance", push["distance"])):
        assert np.allclose(shown, states.pivot(index="time_s", columns="worker", values=column), rtol=1e-3)
    assert animation["arms"][2]["weights"] is None
    assert animation["end_s"] == pytest.approx(results.timeline["end_s"].max())


def test_a_long_animation_ends_earlier_and_the_page_is_small(results, pretend):
    whole = animations.animation(results)
    assert whole
    pretend.limits(animation_characters=len(animations.script_json(whole)) // 2)
    cut = animations.animation(results)
    assert cut
    assert cut["end_s"] < whole["end_s"]
    assert len(animations.script_json(cut)) <= animations.MAX_ANIMATION_CHARACTERS
    assert max(cut["arms"][0]["probe_s"]) <= cut["end_s"]
    assert len(page(results)) < 8_000_000


def test_the_report_shows_the_first_of_very_many_workers() -> None:
    shown = animations.animation(gossim.run(gossim.Scenario.parse({**BASE, "workers": 70, "until": {"time_s": 0.4}})))
    assert shown
    (arm,) = shown["arms"]
    assert (arm["workers"], arm["all_workers"], len(arm["xy"])) == (64, 70, 64)
    assert max(arm["messages"]["to"] + arm["messages"]["from"], default=0) < 64


def test_timing_only_report_has_no_losses_or_distances() -> None:
    data = data_of(page(gossim.run(gossim.Scenario.parse({**BASE, "until": {"time_s": 1.0}}), gradients=False)))
    (arm,) = data["animation"]["arms"]
    assert (arm["losses"], arm["distance"]) == (None, None)
    assert [worker["alpha"][0] for worker in arm["weights"]["workers"]] == [0.25] * 4
    assert {chart["key"] for chart in data["charts"]} >= {"animation_alpha_in_flight_by_time", "alpha_sum_by_time"}


@pytest.mark.parametrize("topology", ["complete", "ring", "star", "grid", "hypercube", "torus", "one_peer_exponential"])
def test_node_positions_are_separated_and_within_bounds(topology: str) -> None:
    more = {"rows": 4} if topology in ("grid", "torus") else {}
    arm = only_arm(workers=16, topology={"name": topology, **more})
    xy, links = node_layout(arm, 0, 1)
    assert len(xy) == 17
    assert np.abs(xy).max() <= 1
    assert min(np.hypot(*np.subtract(a, b)) for n, a in enumerate(xy[:16]) for b in xy[:n]) > 0.1
    assert bool(links) == (topology not in ("complete", "one_peer_exponential"))


def test_report_command_writes_to_the_run_directory_or_to_out(tmp_path: Path) -> None:
    out = tmp_path / "run"
    gossim.run(gossim.Scenario.parse({**BASE, "until": {"time_s": 0.5}}), out=out)
    done = gossim_command("report", out, cwd=tmp_path)
    assert (done.returncode, done.stdout) == (0, f"{out / 'report.html'}\n")
    again = gossim_command("report", out, "--out", "page.html", cwd=tmp_path)
    assert (again.returncode, again.stdout) == (0, "page.html\n")
    assert (tmp_path / "page.html").read_bytes() == (out / "report.html").read_bytes()
    assert oct((out / "report.html").stat().st_mode)[-3:] == oct((out / "manifest.json").stat().st_mode)[-3:]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["report", "."], ".: is not a run directory"),
        (["report", "run", "--out", "run/manifest.json"], "--out run/manifest.json: must end in .html"),
        (["report", "run", "--out", "run/folder.html"], "cannot be written: Is a directory"),
        (["report", "run", "--out", "no/page.html"], "cannot be written: No such file"),
    ],
)
def test_a_report_that_cannot_be_written_is_rejected(arguments: list[str], message: str, tmp_path: Path) -> None:
    gossim.run(gossim.Scenario.parse({**BASE, "until": {"time_s": 0.5}}), out=tmp_path / "run")
    (tmp_path / "run" / "folder.html").mkdir()
    done = gossim_command(*arguments, cwd=tmp_path)
    assert (done.returncode, done.stdout) == (2, "")
    assert message in done.stderr
    assert not (tmp_path / "run" / "report.html").exists()


def test_run_reports_now_or_when_asked_again(tmp_path: Path) -> None:
    (tmp_path / "s.yaml").write_text(yaml.safe_dump({**BASE, "until": {"time_s": 0.5}}))
    command = ["run", "s.yaml", "--jobs", "1"]
    assert gossim_command(*command, cwd=tmp_path).returncode == 0
    page_file = tmp_path / "runs" / "s" / "report.html"
    assert not page_file.exists()
    done = gossim_command(*command, "--report", cwd=tmp_path)  # --report is no part of a run's identity
    assert done.returncode == 0, done.stderr
    assert "report in runs/s/report.html" in done.stdout
    page_file.unlink()
    forced = gossim_command(*command, "--report", "--force", cwd=tmp_path)
    assert "report in runs/s/report.html" in forced.stdout
    assert page_file.stat().st_size > 1_000_000
    assert gossim_command(*command, "--force", "--quiet", cwd=tmp_path).returncode == 0
    assert not page_file.exists()  # of the run before


def test_a_run_without_records_has_no_report(results: Results, tmp_path: Path) -> None:
    with pytest.raises(InputError, match="nothing to report"):
        replace(results, probes=results.probes.iloc[:0]).report(tmp_path / "page.html")
    assert not list(tmp_path.iterdir())


def test_report_does_not_import_a_custom_algorithm(folder: Path) -> None:
    code = OWN_PUSH + "    name: str = 'theirs:Mine'\n"
    (folder / "theirs.py").write_text(code)
    arm = {"algorithm": {"name": "theirs:Mine", "push_probability": 0.5}}
    gossim.run(gossim.Scenario.parse({**BASE, "until": {"time_s": 0.5}, "arms": {"arm": arm}}), out=folder / "run")
    (folder / "theirs.py").write_text("raise SystemExit('imported')\n")
    del sys.modules["theirs"]
    done = gossim_command("report", "run", cwd=folder)
    assert done.returncode == 0, done.stderr
    assert "theirs" not in sys.modules


def heading_of_report(directory: Path) -> str:
    done = gossim_command("report", directory)
    assert done.returncode == 0, done.stderr
    (heading,) = re.findall("<h1>(.*?)</h1>", (directory / "report.html").read_text(encoding="utf-8"))
    return html.unescape(heading)


def test_the_heading_of_a_point_names_its_values(tmp_path: Path) -> None:
    for point in small_sweep(tmp_path).sweep.points:
        heading = heading_of_report(tmp_path / "points" / point.name)
        assert heading == f"One & {EVIL}: workers={point.values['workers']}"


def test_the_report_of_an_unfinished_sweep_names_the_missing_points(tmp_path: Path) -> None:
    first, second = small_sweep(tmp_path / "sweep").sweep.points
    shutil.rmtree(tmp_path / "sweep" / "points" / second.name)
    done = gossim_command("report", "sweep", "--out", "page.html", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    assert "not complete: workers=4." in (tmp_path / "page.html").read_text(encoding="utf-8")

    shutil.rmtree(tmp_path / "sweep" / "points" / first.name)
    done = gossim_command("report", "sweep", cwd=tmp_path)
    assert done.returncode == 2
    assert "no point of this sweep has results" in done.stderr


def test_a_changed_sweep_keeps_no_outdated_report(tmp_path: Path) -> None:
    small_sweep(tmp_path)
    assert gossim_command("report", tmp_path).returncode == 0
    small_sweep(tmp_path)
    assert (tmp_path / "report.html").exists()

    small_sweep(tmp_path, workers=[2, 3, 4])
    assert not (tmp_path / "report.html").exists()


def test_a_tuned_sweep_and_its_points_have_reports(tmp_path: Path) -> None:
    data = {**BASE, "title": "Tuned", "until": {"time_s": 0.5}, "sweep": {"workers": [2, 4]}}
    tuned = gossim.tune(data, {"optimizer.learning_rate": [0.01, 0.1]}, out=tmp_path, jobs=1)
    assert heading_of_report(tmp_path).startswith("Tuned")
    text = (tmp_path / "report.html").read_text(encoding="utf-8")
    assert html.escape(tuned.result_table(tuned.view).text()) in text
    assert "<img" in text
    assert heading_of_report(tuned.points[1].path).endswith(": workers=4")
