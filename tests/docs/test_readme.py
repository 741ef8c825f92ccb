"""Runs the examples in the README and in docs/."""

from __future__ import annotations

import re
import runpy
import shlex
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

import matplotlib.image
import pytest

import gossim
from gossim import Scenario, load
from support.commands import ENVIRONMENT, ROOT, gossim_command, options_by_command
from support.drawing import drawn
from support.files import read_yaml
from support.present import present
from support.problems import FETCHED
from support.processes import ran
from support.registry import ALL_TABLES, STRAGGLERS, USUAL_FIGURES
from support.sweeps import sweep_of

LARGE = ("gosgd_experiment", "gosgd_experiment_fashion", "gosgd_experiment_cifar10", "language_model", "diloco_family")
LARGE += ("gosgd_experiment_tuned", "diloco_gpt", "lora_finetuning", "relaysgd_fashion")
LARGE += ("slides_batch_size", "slides_experiment", "slides_straggler")
"""Scenarios whose network or data take seconds to half a minute for a few steps."""

README = (ROOT / "README.md").read_text(encoding="utf-8")


def page(name: str) -> str:
    return (ROOT / "docs" / f"{name}.md").read_text(encoding="utf-8")


def blocks(text: str, language: str) -> list[str]:
    return re.findall(rf"```{language}\n(.*?)```", text, re.DOTALL)


@pytest.fixture(scope="module")
def straggler(tmp_path_factory: pytest.TempPathFactory) -> tuple[gossim.Results, str, Path]:
    """Run scenarios/straggler.yaml as `make run` does."""
    out = tmp_path_factory.mktemp("runs") / "straggler"
    with drawn():
        done = gossim_command("run", "scenarios/straggler.yaml", "--out", out)
    assert done.returncode == 0, done.stderr
    return gossim.Results.open(out), done.stdout, out


def test_the_sections_that_are_shown_are_valid(tmp_path: Path) -> None:
    _, _, stragglers, network, faults, collective = blocks(page("reference/scenario"), "yaml")
    mine, recorded, trace, window, over_time, _ = blocks(page("guides/your_cluster"), "yaml")
    limited = load(ROOT / "scenarios" / "straggler.yaml").override(read_yaml(window))
    assert present(limited.arms["allreduce"].network).tcp_window_bytes == 4 * 2**20
    with_messages = load(ROOT / "scenarios" / "straggler.yaml").override(
        {"workers": 16, "arms.allreduce.algorithm": read_yaml(collective)["algorithm"]}
    )
    algorithm: Any = with_messages.arms["allreduce"].algorithm
    assert algorithm.buckets == "ddp"
    wan = tmp_path / "wan.csv"
    wan.write_text("time_s,rank,latency_ms,Mbps\n" + "".join(f"0,{rank},20,100\n" for rank in range(8)))
    measured = load(ROOT / "scenarios" / "straggler.yaml").override(read_yaml(over_time.replace("wan.csv", str(wan))))
    assert present(measured.arms["allreduce"].network).sharing == "fair"
    steps = tmp_path / "steps.csv"
    steps.write_text("rank,seconds\n" + "".join(f"{rank},0.1\n" for rank in range(8)))
    replayed = read_yaml(recorded.replace("steps.csv", str(steps)))
    with_record = load(ROOT / "scenarios" / "straggler.yaml").override(replayed)
    time_s: Any = with_record.arms["sgd"].compute.time_s
    assert time_s.of_worker(0).wraps
    with_all = load(ROOT / "scenarios" / "straggler.yaml").override(
        {"compute": {"time_s": 0.1, **read_yaml(stragglers)}}
    )
    assert sorted(rule.name for rule in with_all.arms["allreduce"].compute.stragglers) == sorted(STRAGGLERS)
    assert set(read_yaml(trace)) == {"trace", "compute", "network"}
    outages = tmp_path / "outages.csv"
    outages.write_text("worker,down_s,up_s\n1,5,6\n")
    spoilt = (
        load(ROOT / "scenarios" / "lossy_network.yaml")
        .override({"workers": 4, **read_yaml(network + faults.replace("outages.csv", str(outages)))})
        .arms["lossy"]
    )
    assert [fault.name for fault in spoilt.faults] == ["crash", "churn", "availability"]
    runs([Scenario.parse(read_yaml(mine))])


def test_the_schedules_that_are_shown_are_schedules() -> None:
    shown = re.findall(r"`({name: (?:cosine|step|warmup), .*?})`", page("reference/scenario").replace("\n", " "))
    assert len(shown) == 3
    base = load(ROOT / "scenarios" / "straggler.yaml")
    for written in shown:
        described = base.override({"optimizer.schedule": read_yaml(written)})
        assert present(described.optimizer).schedule.name == read_yaml(written)["name"]


@pytest.mark.slow
def test_the_straggler_scenario_says_what_the_gallery_says(straggler: tuple[gossim.Results, str, Path]) -> None:
    results, _, _ = straggler
    summary = results.summary()
    to_target = summary["time_to_target_s"]
    section = page("findings/gallery").split("### straggler\n")[1].split("\n### ")[0]
    stated = dict(re.findall(r"^\| `(\w+)` \| [^|]+ \| (\d+) s \|", section, re.MULTILINE))
    for arm, median_s in results.standings()["median"].items():
        assert float(stated[arm]) == pytest.approx(median_s, rel=0.1)
    assert (summary["time_to_target_s_se"] < 0.1 * to_target).all()
    assert summary.loc["gosgd_pull", "test_loss"] < summary.loc["sgd", "test_loss"]
    waiting = results.workers.groupby(["arm", "worker"])["waiting_s"].max() / results.scenario.until.time_s
    assert (waiting["allreduce"][:7] > 0.7).all()
    assert waiting["allreduce"][7] < 0.2
    assert (waiting["gosgd_push"] == 0).all()
    weight = results.workers.query("time_s > 20").groupby(["arm", "worker"])["alpha"].mean()
    assert weight["gosgd_push"].idxmax() == 7
    assert weight["gosgd_pull"].idxmin() == 7


@pytest.mark.slow
def test_pull_gossip_wins_the_straggler_scenario_by_either_score_on_other_seeds() -> None:
    scenario = load("straggler").override({"seed": 200, "repeats": 10, "probe.own_models": True}).written()
    del scenario["arms"]["gosgd_push"]
    scenario["arms"]["silent"] = {"algorithm": "sgd", "optimizer": {"learning_rate": 0.2}}
    results = gossim.run(scenario)
    for score in ("test_loss", "own_test_loss"):
        scored = replace(results, scenario=results.scenario.override({"target": {score: 0.35, "hold_probes": 3}}))
        assert scored.standings()["median"].idxmin() == "gosgd_pull"


def stated_lead_of_the_backup_worker():
    """Return the gallery's times of the backup worker and of pull, the speedup, and the ends of its interval."""
    (cells,) = re.findall(r"^\| in three consecutive [^|]*(.*)", page("findings/gallery"), re.MULTILINE)
    return numbers_in(cells)


def test_the_readme_quotes_the_gallery_on_the_backup_worker():
    *_, speedup, low, high = stated_lead_of_the_backup_worker()
    assert f"{speedup}× as fast as `gosgd_pull` (95% CI {low}–{high})" in " ".join(README.split())


@pytest.mark.slow
def test_the_command_of_the_gallery_gives_the_lead_of_the_backup_worker(tmp_path):
    backup_s, gossip_s, _, low, high = stated_lead_of_the_backup_worker()
    (command,) = blocks(page("findings/gallery"), "sh")
    done = gossim_command(*shlex.split(command)[1:], "--out", tmp_path / "lead")
    assert done.returncode == 0, done.stderr

    standings = gossim.Results.open(tmp_path / "lead").standings("backup")
    assert standings["median"].to_dict() == pytest.approx({"backup": backup_s, "pull": gossip_s}, rel=0.1)
    assert 1 < low < standings.loc["pull", "estimate"] < high
    assert standings.loc["pull", "outcome"] == "worse"


@pytest.mark.slow
def test_the_straggler_scenario_ends_with_a_table_and_figures(straggler: tuple[gossim.Results, str, Path]) -> None:
    results, printed, out = straggler
    assert results.diagnosis().empty
    assert len(printed.splitlines()) <= 30
    for arm in results.scenario.arms:
        assert f"\n{arm} " in printed
        assert f"`{arm}`" in page("tutorials/first_run")
    shown, found = (
        re.findall(r"\d[\d.]*", re.findall(r"gosgd_pull +(\d.*)", text)[0])
        for text in (page("tutorials/first_run"), printed)
    )
    assert [*map(float, shown)] == pytest.approx([*map(float, found)], rel=0.1)
    assert without_numbers(blocks(page("tutorials/first_run"), "text")[0]) in without_numbers(printed)
    for name in USUAL_FIGURES - {"worker_distances"}:
        picture = matplotlib.image.imread(out / "figures" / f"{name}.png")
        assert picture.shape[0] > 500
        assert picture[..., :3].std() > 0.05  # something is drawn on it


@pytest.mark.system
def test_the_readme_and_the_tutorial_say_what_the_first_run_prints(straggler: tuple[gossim.Results, str, Path]) -> None:
    """`python -m tools.first_run` refreshes it. Other processors round differently, so numbers may differ."""
    assert command_of_the_readme("run") == ["run", "scenarios/straggler.yaml"]
    shown = blocks(page("tutorials/first_run"), "text")[0]
    printed = "\n\n".join(straggler[1].split("\n\n")[:3])
    assert without_numbers(shown) == without_numbers(printed)
    assert numbers_in(shown) == pytest.approx(numbers_in(printed), rel=0.1)
    time_s, speedup = re.findall(r"in (\S+) s, (\S+)× faster", shown)[0]
    assert f"in {time_s} s of simulated time, {speedup}× faster" in README


@pytest.mark.slow
def test_the_tutorial_shows_what_the_varied_run_prints() -> None:
    _, race, trend = blocks(page("tutorials/first_run"), "text")
    results = gossim.run("straggler", vary={"compute.stragglers.0.factor": [1, 5, 20]}, quiet=True)
    for shown, answer, paragraphs in ((race, results, 3), (trend, results.with_metric("largest_alpha"), 1)):
        printed = "\n\n".join(str(answer).split("\n\n")[:paragraphs])
        assert without_numbers(shown) == without_numbers(printed)
        assert numbers_in(shown) == pytest.approx(numbers_in(printed), rel=0.1)


def numbers_in(text: str) -> list[float]:
    return [float(number) for number in re.findall(r"\d+(?:\.\d+)?", text)]


def without_numbers(text):
    """Return a text on one line and without its numbers, which other processors may round differently."""
    return re.sub(r"\d[\d.,e-]*", "#", " ".join(text.split()))


@pytest.mark.system
def test_the_python_examples_run(tmp_path):
    (tmp_path / "example.py").write_text(
        "".join(blocks(page("reference/commands") + page("reference/results"), "python"))
    )
    done = ran([sys.executable, "example.py"], tmp_path, {**ENVIRONMENT, "PYTHONPATH": str(ROOT)})
    assert done.returncode == 0, done.stderr
    assert "gosgd_push (factor=20)" in done.stdout


@pytest.mark.parametrize(
    "name",
    [
        "guides/coming_from",
        "reference/algorithms",
        *(
            pytest.param(name, marks=pytest.mark.slow)
            for name in ("guides/comparing", "guides/resuming", "internals/statistics")
        ),
    ],
)
def test_the_first_command_of_a_page_runs(name, tmp_path):
    arguments = shlex.split(re.findall(r"^    gossim (.*)", page(name), re.MULTILINE)[0])
    if arguments[0] in ("run", "tune"):
        arguments += ["--set=until.time_s=2", "--set=repeats=1", "--jobs=1"]
    done = gossim_command(*arguments, cwd=tmp_path)
    assert done.returncode == 0, done.stderr


def command_of_the_readme(name):
    """Return the arguments of the first call of a command."""
    line, *_ = re.findall(rf"^    gossim ({name} .*)$", README.replace("\\\n", ""), re.MULTILINE)
    return shlex.split(line)


@pytest.mark.slow
def test_the_algorithm_of_the_readme_is_compared_with_the_controls(tmp_path):
    (code,) = blocks(README, "python")
    (tmp_path / "mine.py").write_text(code)
    short = ["--set=until.time_s=4", "--set=repeats=2", "--seeds=1", "--jobs=1"]
    command = [sys.executable, "-m", "gossim", *command_of_the_readme("tune"), *short]
    done = ran(command, tmp_path, {**ENVIRONMENT, "PYTHONPATH": str(ROOT)})
    assert done.returncode == 0, done.stderr
    loss = gossim.Results.open(tmp_path / "runs" / "mine").summary()["test_loss"]
    assert {"mine", "sync_best", "no_communication"} <= set(loss.index)
    assert loss["mine"] < 2.3  # the loss of guessing


def test_the_script_of_the_readme_runs_as_pasted(tmp_path, monkeypatch):
    (code,) = blocks(README, "python")
    monkeypatch.chdir(tmp_path)
    (tmp_path / "pasted.py").write_text(code)
    results = runpy.run_path("pasted.py", run_name="__main__")["results"]
    assert (results.summary()["test_accuracy"] > 0.9).all()
    assert (tmp_path / "loss.png").exists()


def test_the_scenario_of_the_readme_answers_its_question(tmp_path):
    (scenario,) = blocks(README, "yaml")
    (tmp_path / "drift.yaml").write_text(scenario)
    (command,) = re.findall(r"^    gossim (run drift\.yaml.*)", README, re.MULTILINE)
    done = gossim_command(*shlex.split(command), "--jobs=1", cwd=tmp_path)
    assert done.returncode == 0, done.stderr

    headline = " ".join(done.stdout.partition("\n\n")[0].split())
    assert re.match(r"The arm gosgd_pull has a mean consensus distance of [\d.]+, lower than gosgd_push", headline)
    assert read_yaml(scenario)["title"] in done.stdout


def test_the_readme_varies_the_straggler_as_the_tutorial_does():
    (command,) = re.findall(r"^    gossim run .*--vary.*\n", README, re.MULTILINE)
    assert command in page("tutorials/first_run")


def test_the_readme_asks_for_the_advice_that_its_page_shows():
    assert "gossim " + " ".join(command_of_the_readme("advise")).partition(" --out")[0] in page("guides/your_cluster")


@pytest.mark.parametrize("table", sorted(ALL_TABLES))
def test_every_column_is_explained(table: str) -> None:
    for column in ALL_TABLES[table]:
        assert f"`{column.name}`" in page("reference/api/columns")
        assert column.meaning


def test_the_page_of_the_commands_begins_with_a_link_for_each() -> None:
    table = page("reference/commands").partition("\n## ")[0]
    assert re.findall(r"\[`(\w+)`\]\(", table) == list(options_by_command())


def test_the_sweep_that_is_shown_is_one() -> None:
    (grid,) = re.findall(r"`sweep: ({.*?})`", page("guides/comparing"))
    data = {**load(ROOT / "scenarios" / "straggler.yaml").written(), "sweep": read_yaml(grid)}
    data["compute"] = {**data["compute"], "stragglers": []}
    assert len(sweep_of(data).points) == 4
    for option in ("--set", "--out", "--jobs", "--force", "--quiet"):
        assert option in gossim_command("sweep", "--help").stdout


@pytest.mark.sample(
    "bursty_stragglers", "diloco_family", "gosgd_experiment_cifar10", "gosgd_experiment_fashion", "regression"
)
@pytest.mark.parametrize("path", sorted((ROOT / "scenarios").glob("*.yaml")), ids=lambda path: path.stem)
def test_every_scenario_says_what_to_look_at_and_runs(path: Path) -> None:
    comment = [line for line in path.read_text(encoding="utf-8").splitlines() if line.startswith("#")]
    assert 2 <= len(comment) <= 6
    assert "Look at" in " ".join(comment)
    data = read_yaml(path.read_text("utf-8"))
    require_extras(path.stem)
    points = [point.scenario for point in sweep_of(data).points] if "sweep" in data else [Scenario.parse(data)]
    runs(points[:1] + points[1:][-1:], gradients=path.stem not in LARGE)


@pytest.mark.slow
@pytest.mark.parametrize("name", LARGE)
def test_every_scenario_with_a_large_network_learns(name: str) -> None:
    require_extras(name)
    described = load(ROOT / "scenarios" / f"{name}.yaml")
    data = present(present(next(iter(described.arms.values())).problem).data).name
    if data in FETCHED and not FETCHED[data].exists():
        pytest.skip(f"{data} is not on this machine, and no test fetches it")
    runs([described], time_s=0.2)


def require_extras(name: str) -> None:
    if name == "lora_finetuning":
        pytest.importorskip("peft", reason="needs the extra gossim[lora]")


def runs(scenarios: list[Scenario], gradients: bool = True, time_s: float = 0.5) -> None:
    for described in scenarios:
        workers = min(described.workers, 1000)  # of a million
        own_limits = [f"arms.{name}.until" for name, arm in described.written()["arms"].items() if "until" in arm]
        limits = {key: {"time_s": time_s} for key in ("until", *own_limits)}
        short = described.override(limits | {"repeats": 1, "workers": workers})
        results = gossim.run(short, gradients=gradients)
        assert (results.probes.groupby("arm")["time_s"].max() == time_s).all()


@pytest.mark.parametrize(
    ("line", "point"),
    [("icmp_seq={} ttl=60 time={}", "."), ("seq={} ttl=60 time={}", "."), ("icmp_seq={} ttl=60 Zeit={}", ",")],
    ids=["iputils", "busybox", "german"],
)
def test_the_guide_leads_from_ping_to_a_cluster(folder, line, point):
    replies = [(1, "20.5 ms"), (4, "31 ms"), (2, "2500 ms"), (2, "2501 ms (DUP!)")]
    lines = [f"64 bytes from 192.0.2.7: {line.format(number, delay.replace('.', point))}" for number, delay in replies]
    (folder / "ping.txt").write_text("\n".join([*lines, "Request timeout for icmp_seq 3", ""]))
    (script,) = blocks(page("guides/your_cluster"), "python")
    exec(script, {})

    mine, *_, pinged = blocks(page("guides/your_cluster"), "yaml")
    cluster = load(read_yaml(mine) | read_yaml(pinged))
    assert cluster.network.latency_s.rows(6) == pytest.approx([0.0205, 2.5, 0.031])
    assert cluster.network.message_bytes == load(read_yaml(mine)).network.message_bytes
    assert "hub" in cluster.arms
