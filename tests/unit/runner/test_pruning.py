"""A search with pruning chooses what full trials choose, and its files do not depend on how it ran."""

from __future__ import annotations

from contextlib import nullcontext
from pathlib import Path
from typing import Any

import pandas as pd
import pytest
import yaml
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

import gossim
from gossim import InputError
from gossim.base.errors import Diverged
from gossim.numeric.recorder import Recorder
from gossim.runner.tuning import early_stopping
from gossim.runner.tuning.search import NoValueWorks
from gossim.runner.tuning.trial import _OnePart
from support.algorithms import ALGORITHMS
from support.commands import gossim_command
from support.interrupted import NEVER, Stopped
from support.stored import kept_in_earlier

pytestmark = pytest.mark.system

RATE = "optimizer.learning_rate"
RATES = {RATE: [0.01, 0.05, 0.1]}

PUSH = {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}
DATA: dict[str, Any] = {
    "workers": 2,
    "until": {"time_s": 4},
    "target": {"train_loss": 0.2},
    "problem": {"model": {"name": "quadratic", "dim": 3}},
    "optimizer": {"learning_rate": 0.1},
    "compute": {"time_s": {"distribution": "lognorm", "s": 0.25, "scale": 0.1}},
    "network": {"latency_s": 0.01, "bandwidth_bytes_per_s": None},
    "probe": {"every_s": 0.25},
    "arms": {"push": PUSH},
}
DIGITS = {"model": {"name": "mlp", "hidden": [8]}, "data": {"name": "digits", "validation": 0.2}, "batch_size": 4}


def tune(data: dict[str, Any], over: Any = RATES, out: Path | None = None, **options: Any) -> Any:
    return gossim.tune(data, over, out, **{"seeds": 2, "prune": True, "quiet": True, "strict": False} | options)


def statuses(data: dict[str, Any], over: Any = RATES, **options: Any) -> list[str]:
    """Check a search with pruning against one without, and return the status of the first trial of each variant."""
    try:
        full = tune(data, over, prune=False, **options)
    except NoValueWorks:
        with pytest.raises(NoValueWorks):
            tune(data, over, **options)
        return []
    pruned = tune(data, over, **options)
    assert (pruned.chosen, pruned.warnings) == (full.chosen, full.warnings)
    assert pruned.results.probes.equals(full.results.probes)
    labels, in_full = ["arm", *over, "seed", "chosen"], pruned.trials["status"] != "pruned"
    assert pruned.trials[labels].equals(full.trials[labels])
    pd.testing.assert_frame_equal(pruned.trials[in_full], full.trials[in_full], check_dtype=False, check_exact=True)
    assert pruned.trials[~in_full].drop(columns=[*labels, "status"]).isna().all(axis=None)
    return list(pruned.trials["status"][:: options.get("seeds", 2)])


def files(folder: Path) -> dict[Path, bytes]:
    """Return the contents of all files except the manifests, which have timestamps, and the folder's own record."""
    paths = [path for path in folder.rglob("*.*") if path.name != "manifest.json" and path.is_file()]
    paths = [path for path in paths if path != folder / ".gossim-written"]
    return {path.relative_to(folder): path.read_bytes() for path in paths}


def test_only_the_fastest_value_runs_in_full() -> None:
    assert statuses(DATA) == ["pruned", "pruned", "complete"]


def test_tied_values_all_run_in_full() -> None:
    """The target is met at the start. Later, the stiff direction of this quadratic overflows at the rate 0.8."""
    data = DATA | {"until": {"time_s": 6}, "target": {"train_loss": 100}}
    assert statuses(data, {RATE: [0.01, 0.02, 0.8]}, seeds=1) == ["complete", "complete", "diverged"]


def test_values_are_screened_again_if_the_leader_fails(monkeypatch: pytest.MonkeyPatch) -> None:
    measure = Recorder.measure

    def diverge_late(recorder: Any, rows: Any, stats: Any) -> None:
        if "=0.1)" in recorder.observed.label["arm"] and stats.time_s > 3:
            raise Diverged(stats.time_s, stats.gradient_steps)
        measure(recorder, rows, stats)

    monkeypatch.setattr("gossim.numeric.recorder.Recorder.measure", diverge_late)
    assert statuses(DATA, seeds=1) == ["pruned", "complete", "diverged"]


@pytest.mark.slow
def test_the_final_loss_decides_if_no_value_reaches_the_target() -> None:
    assert statuses(DATA | {"target": {"train_loss": 1e-30}}, seeds=1).count("complete") == 1


@pytest.mark.slow
def test_a_widened_grid_is_bounded_by_the_best_earlier_value() -> None:
    found = statuses(DATA, {RATE: [0.02, 0.04]}, widen=True)
    assert len(found) > 3
    assert found[-1] == "pruned"


@pytest.mark.sample("few")
@pytest.mark.parametrize("examples", [2, 40], ids=["few", "many"])
def test_any_search_chooses_the_same(examples: int, pretend) -> None:
    @settings(max_examples=examples, suppress_health_check=list(HealthCheck))
    @given(
        rates=st.lists(st.sampled_from([0.1, 0.03, 0.09, 0.15, 0.19, 0.21, 2.0]), min_size=2, max_size=4, unique=True),
        algorithm=st.sampled_from(sorted(ALGORITHMS)),
        goal=st.sampled_from([0.2, 0.001, 0.01, 0.05, 2, 100]),
        noise=st.sampled_from([1, 0, 4]),
        every_s=st.sampled_from([0.25, 1, 3]),
        seed=st.integers(0, 1000),
        seeds=st.integers(1, 3),
        is_grouped=st.booleans(),
    )
    def check(rates, algorithm, goal, noise, every_s, seed, seeds, is_grouped) -> None:
        pretend.limits(steps_to_share=0 if is_grouped else NEVER)
        data = DATA | {
            "workers": 4,
            "seed": seed,
            "target": {"train_loss": goal},
            "problem": {"model": {"name": "quadratic", "dim": 3, "gradient_noise": noise}},
            "probe": {"every_s": every_s},
            "arms": {"any": {"algorithm": ALGORITHMS[algorithm]}},
        }
        statuses(data, {RATE: rates}, seeds=seeds)

    check()


@pytest.mark.slow
@pytest.mark.parametrize(
    "changes",
    [
        {"target": {"test_accuracy": 0.3}},
        {"target": {"test_loss": 2.1}, "arms": {"push": PUSH, "sync": {"algorithm": {"name": "allreduce"}}}},
        {"target": {"worst_share_loss": 2.1}, "probe": {"every_s": 0.25, "own_models": True, "layers": True}},
        {"target": {"train_loss": 2.1}, "workers": 1},
        {"target": {"train_loss": 2.1}, "faults": [{"name": "failures", "mean_time_to_failure_s": 2, "repair_s": 1}]},
    ],
)
def test_searches_with_data_choose_the_same(changes: dict[str, Any]) -> None:
    over = {RATE: [0.03, 0.3, 1.0], "problem.batch_size": [4, 8]}
    assert "pruned" in statuses(DATA | {"problem": DIGITS} | changes, over)


@pytest.mark.slow
def test_pruned_trials_are_completed_if_the_final_seeds_miss_the_target() -> None:
    data = DATA | {"target": {"test_loss": 0.01}, "problem": DIGITS | {"data": {"name": "digits"}}}
    assert set(statuses(data, {RATE: [0.03, 0.3, 1.0], "problem.batch_size": [4, 8]})) == {"complete"}


@pytest.mark.slow
@pytest.mark.parametrize("optimizer", [{}, {"momentum": 0.5, "weight_decay": 0.01}, {"name": "adamw"}])
def test_a_screening_measures_the_bits_of_a_full_run(algorithm, optimizer, monkeypatch: pytest.MonkeyPatch) -> None:
    """The exactness of the choice rests on this. The windows of a screening are shorter than those of a run."""
    seen, losses = [], _OnePart.losses
    monkeypatch.setattr(early_stopping, "WINDOW_GRADIENTS", 3)
    monkeypatch.setattr(_OnePart, "losses", lambda *given: seen.append(found := losses(*given)) or found)
    data = DATA | {"workers": 4, "problem": DIGITS, "target": {"test_loss": 1e-9}, "probe": {"every_s": 0.7}}
    data |= {"optimizer": {"learning_rate": 0.1} | optimizer, "arms": {"any": {"algorithm": algorithm}}}
    tune(data, {RATE: [0.02, 0.05]}, seeds=1)
    probes = gossim.run(data | {"seed": 1}, vary={RATE: [0.02, 0.05]}, quiet=True).probes
    assert sorted(found.others["validation_loss"] for found in seen) == sorted(probes["validation_loss"])


@pytest.mark.slow
def test_pruning_saves_gradients(pretend) -> None:
    counts = pretend.gradients_are_counted()
    tune(DATA | {"until": {"time_s": 40}}, {RATE: [0.001, 0.003, 0.01, 0.03, 0.1]}, seeds=1)
    assert sum(counts) < 2.5 * 800, "the leader and the final run take about 800 each, as would each pruned trial"


@pytest.mark.slow
def test_files_depend_neither_on_jobs_nor_on_grouping(tmp_path: Path, pretend) -> None:
    data = DATA | {"arms": {"push": PUSH, "sync": {"algorithm": {"name": "allreduce"}}}}
    pretend.processes_are_forked()
    for steps, jobs in [(0, 1), (0, 2), (NEVER, 1), (NEVER, 2)]:
        pretend.limits(steps_to_share=steps)
        tune(data, out=tmp_path / f"{steps}_{jobs}", jobs=jobs)
        assert files(tmp_path / f"{steps}_{jobs}") == files(tmp_path / "0_1")


def test_an_interrupted_screening_resumes_and_a_finished_one_is_not_repeated(tmp_path: Path, pretend) -> None:
    pretend.limits(steps_to_share=NEVER)
    tune(DATA, out=tmp_path / "whole", seeds=1)
    with pytest.raises(KeyboardInterrupt):
        tune(DATA, out=tmp_path / "resumed", seeds=1, progress=lambda _: nullcontext(Stopped(1)))
    progress = Stopped(NEVER)
    tune(DATA, out=tmp_path / "resumed", seeds=1, progress=lambda _: nullcontext(progress))
    assert progress.before == [("push (learning_rate=0.05)", 1)]
    assert files(tmp_path / "resumed") == files(tmp_path / "whole")

    counts = pretend.gradients_are_counted()
    tune(DATA, out=tmp_path / "resumed", seeds=1)
    assert not counts
    with kept_in_earlier(tmp_path / "resumed", r"until\.time_s was 4"):
        tune(DATA | {"until": {"time_s": 3}}, out=tmp_path / "resumed", seeds=1, quiet=False)
    assert files(tmp_path / "resumed/earlier/1") == files(tmp_path / "whole")


@pytest.mark.sample("alone-reached", "grouped-missed")
@pytest.mark.parametrize("goal", [0.2, 1e-30], ids=["reached", "missed"])
@pytest.mark.parametrize("steps", [NEVER, 0], ids=["alone", "grouped"])
def test_a_trial_resumes_from_its_checkpoint(goal, steps, tmp_path, pretend, monkeypatch):
    pretend.limits(steps_to_share=steps)
    monkeypatch.setattr(early_stopping, "WINDOW_GRADIENTS", 2)
    monkeypatch.setattr("gossim.runner.checkpoint.Checkpoints.is_due", lambda _: True)
    data = DATA | {"target": {"train_loss": goal, "hold_probes": 3}}
    counts = pretend.gradients_are_counted()
    rates = {RATE: [0.1, 0.05, 0.01]}  # resumed trials do not take turns, so only an earlier one can stop a later one
    tune(data, rates, tmp_path / "whole", seeds=1)
    whole = sum(counts)
    calls = len(counts)

    with pytest.raises(KeyboardInterrupt):
        tune(data, rates, tmp_path / "resumed", seeds=1, progress=lambda _: nullcontext(Stopped(0, 2.5)))
    before = sum(counts) - whole
    interrupted_calls = len(counts)
    tune(data, rates, tmp_path / "resumed", seeds=1)
    assert files(tmp_path / "resumed") == files(tmp_path / "whole")
    if steps == NEVER:
        assert sum(counts) - 2 * whole < before / 3, "the checks are repeated, and a loser may be stopped later"
    else:  # grouped trials start over together, instead of resuming one at a time
        assert len(counts) - interrupted_calls <= calls


@pytest.mark.slow
def test_pruning_after_full_trials_gives_the_table_of_an_empty_directory(tmp_path: Path) -> None:
    full = tune(DATA, out=tmp_path, prune=False)
    assert "pruned" not in set(full.trials["status"])
    for force in (False, True, False):
        assert "pruned" in set(tune(DATA, out=tmp_path, force=force).trials["status"])
    (tmp_path / "trials/screening_1/screening.json").write_text("[]")
    with pytest.raises(InputError, match="is damaged"):
        tune(DATA, out=tmp_path)


@pytest.mark.slow
def test_a_final_metric_is_not_pruned() -> None:
    tuned = tune(DATA, {RATE: [0.05, 0.1]}, seeds=1, metric="train_loss")
    assert set(tuned.trials["status"]) == {"complete"}
    assert "no trial was pruned" in tuned.warnings[-1]


def test_pruning_rejects_a_cluster() -> None:
    with pytest.raises(InputError, match="--prune"):
        tune(DATA, cluster=object())


@pytest.mark.slow
def test_the_command_prunes(tmp_path: Path) -> None:
    (tmp_path / "small.yaml").write_text(yaml.safe_dump(DATA))
    process = gossim_command("tune", "small.yaml", "--over", f"{RATE}=0.01,0.1", "--prune", "--out", "a", cwd=tmp_path)
    assert process.returncode == 0, process.stderr
    assert list(pd.read_parquet(tmp_path / "a/trials.parquet")["status"]) == ["pruned"] * 3 + ["complete"] * 3
