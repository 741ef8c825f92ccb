"""A few missing rows of a log do not shift a worker's later steps, and a unit later in a line is not overlooked."""

from __future__ import annotations

import pytest

import gossim

WORKERS, STEPS = 3, 100


def all_reduce_s(tmp_path, is_missing=lambda worker, step: False, number=lambda worker, step: step):
    """Return the time of all steps, and the warnings. All stall in each tenth step, and worker 2 is twice as slow."""
    rows = [(worker, step) for step in range(STEPS) for worker in range(WORKERS) if not is_missing(worker, step)]
    lines = [f"{m},{number(m, step)},{(3000 if step % 10 == 5 else 200) * (2 if m == 2 else 1)}" for m, step in rows]
    (tmp_path / "log.csv").write_text("\n".join(["worker,step,time_ms", *lines, ""]), encoding="utf-8")
    scenario = {
        "workers": WORKERS,
        "problem": "none",
        "until": {"steps": STEPS},
        "compute": {"time_s": {"replay": str(tmp_path / "log.csv"), "at_end": "wrap"}},
        "network": {"latency_s": 0, "message_bytes": 1, "bandwidth_bytes_per_s": 1e15},
        "probe": {"every_s": 1000},
        "arms": ["allreduce"],
    }
    results = gossim.run(scenario, quiet=True)
    return results.probes.time_s.iloc[-1], " ".join(results.scenario.warnings)


WHOLE_S = 90 * 0.4 + 10 * 6.0


@pytest.mark.parametrize(
    "missing",
    [{(1, 23)}, {(2, 35)}, {(0, 0), (1, 99)}, {(0, 7), (1, 7), (2, 40), (2, 41)}, {(0, 3), (1, 23), (2, 60)}],
    ids=["a plain step", "a stall of the slow worker", "both ends", "several", "one of each worker"],
)
@pytest.mark.parametrize("epoch", [STEPS, 50], ids=["one count", "a count per epoch"])
def test_missing_rows_leave_the_time_of_the_whole_log(tmp_path, missing, epoch):
    time_s, warnings = all_reduce_s(tmp_path, lambda *row: row in missing, lambda _, step: step % epoch)
    assert time_s == pytest.approx(WHOLE_S)
    assert f"lacks {len(missing)} row" in warnings


@pytest.mark.parametrize("epoch", [STEPS, 50], ids=["one count", "a count per epoch"])
def test_a_worker_that_counts_from_1_is_not_filled(tmp_path, epoch):
    time_s, warnings = all_reduce_s(tmp_path, number=lambda worker, step: step % epoch + (worker == 1))
    assert time_s == pytest.approx(WHOLE_S)
    assert "lacks" not in warnings


def test_a_worker_that_lacks_many_rows_gets_a_warning(tmp_path):
    _, warnings = all_reduce_s(tmp_path, lambda worker, step: worker == 1 and 20 < step < 33)
    assert "the workers are not aligned" in warnings


@pytest.mark.parametrize(
    "time", ["250 ± 3 ms", "250±3ms", "250 (avg 260) ms", "250/260 ms", "250 Millisekunden loss 2.1", "250 мс 12 img/s"]
)
def test_a_bare_number_before_another_unit_is_not_read_as_seconds(tmp_path, time):
    (tmp_path / "a.log").write_text("".join(f"step {step} took {time}\n" for step in range(20)), encoding="utf-8")
    replay = {"replay": str(tmp_path / "a.log"), "pattern": r"took ([\d.]+)"}
    scenario = {"workers": 1, "problem": "none", "until": {"steps": 4}, "arms": ["sgd"]}
    with pytest.raises(gossim.InputError, match="unit"):
        gossim.run(scenario | {"compute": {"time_s": replay}}, quiet=True)
    results = gossim.run(scenario | {"compute": {"time_s": replay | {"unit": "ms"}}}, quiet=True)
    assert results.probes.time_s.iloc[-1] == pytest.approx(1.0)
