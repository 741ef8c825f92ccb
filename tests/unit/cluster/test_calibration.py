"""Network settings that are fitted to measured times."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import yaml

from gossim.cluster.calibration import Fit, fit, network_section, predicted_times
from gossim.cluster.collectives.standard import COLLECTIVES, Link, RingCollective, Tree
from gossim.readers.network.message_times import MeasuredCase, read_times
from support.commands import ROOT, gossim_command
from support.processes import ran
from support.scenarios import scenario

A_S, O_S, B_S, I_S, G_S = 0.005, 0.0003, 1 / 6e6, 0.013, 2e-9
SIZES = (1_000, 20_000, 500_000, 4_000_000)
HEADER = "operation,workers,size_bytes,seconds\n"


def times(
    p: int = 4, spread: float = 0.0, repeats: int = 1, seed: int = 5, idle_s: float = I_S, sum_s: float = G_S
) -> list[tuple[str, int, int, float]]:
    """What each operation takes, by hand: a ring's 2(p - 1) rounds of n/p bytes, and p - 1 of them add up."""
    noise = np.random.default_rng(seed)
    rows = [("request", p, 8, A_S + 8 * B_S), ("after_idle", p, SIZES[-1], A_S + O_S + SIZES[-1] * B_S + idle_s)]
    for n in SIZES:
        rows.append(("point_to_point", p, n, A_S + O_S + n * B_S))
        sending_s, adding_s = 2 * (p - 1) / p * n * B_S, (p - 1) / p * n * sum_s
        rows.append(("allreduce", p, n, 2 * (p - 1) * (A_S + O_S) + sending_s + adding_s))
    return [(*row[:3], row[3] * float(np.exp(spread * noise.normal()))) for row in rows for _ in range(repeats)]


def written(folder: Path, rows: list[tuple[str, int, int, float]]) -> Path:
    (folder / "times.csv").write_text(HEADER + "".join(f"{o},{p},{n},{s!r}\n" for o, p, n, s in rows))
    return folder / "times.csv"


def test_the_fit_recovers_the_parameters_of_exact_times(tmp_path: Path) -> None:
    own = fit(read_times(str(written(tmp_path, times()))).content)
    assert own == pytest.approx((A_S, O_S, B_S, I_S, G_S), rel=1e-5)


def test_rounding_errors_are_fitted_as_zero(tmp_path: Path) -> None:
    own = fit(read_times(str(written(tmp_path, times(idle_s=0.0, sum_s=0.0)))).content)
    assert own == pytest.approx((A_S, O_S, B_S, 0.0, 0.0), rel=1e-5)
    assert (own.after_idle_s, own.reduction_s_per_byte) == (0.0, 0.0)


def test_noise_of_five_percent_is_averaged_out(tmp_path: Path) -> None:
    own = fit(read_times(str(written(tmp_path, times(spread=0.05, repeats=41)))).content)
    assert (own.latency_s, own.s_per_byte) == pytest.approx((A_S, B_S), rel=0.03)
    assert own.after_idle_s == pytest.approx(I_S, rel=0.5)  # 13 ms of 685 that stray by 5 %/√41, three times over


def squares(numbers, measured):
    """The sum of the squared relative differences between measured times and those of a ring with these numbers."""
    told = predicted_times(Fit(*numbers), list(measured), RingCollective())
    return float(np.sum((told / np.array(list(measured.values())) - 1) ** 2))


def test_the_fit_is_optimal(tmp_path: Path) -> None:
    """The times are noisy and without slow start, so some of the fitted numbers are 0."""
    zeros = 0
    for seed in range(8):
        measured = read_times(str(written(tmp_path, times(spread=0.05, seed=seed, idle_s=0.0)))).content
        own = [value or 0.0 for value in fit(measured)]
        zeros += own.count(0.0)
        for place, typical in enumerate((A_S, O_S, B_S, I_S, G_S)):
            for step in (-1e-3 * typical, 1e-3 * typical):
                other = [*own[:place], max(0.0, own[place] + step), *own[place + 1 :]]
                assert squares(other, measured) >= squares(own, measured) * (1 - 1e-12)
    assert zeros > 2


def test_tree_times_are_not_mistaken_for_ring_times(tmp_path: Path) -> None:
    rows = [("allreduce", 8, n, 3 * (2 * A_S + 2 * n * B_S)) for n in SIZES]
    own = fit(read_times(str(written(tmp_path, rows))).content, Tree())
    assert own[:3] == (pytest.approx(A_S, rel=1e-6), None, pytest.approx(B_S, rel=1e-6))
    assert own.reduction_s_per_byte is None


def test_calibrate_prints_residuals_and_a_valid_network_section(tmp_path: Path) -> None:
    rows = times()
    rows[2] = (*rows[2][:3], rows[2][3] * 1.5)
    done = gossim_command("calibrate", written(tmp_path, rows), "--bandwidth", "6.25e6")
    assert done.returncode == 0, done.stderr
    assert "r.m.s., worst" in done.stderr
    section: dict[str, Any] = yaml.safe_load(done.stdout)["network"]
    assert scenario(network=section).arms["arm"].network is not None
    exact = gossim_command("calibrate", written(tmp_path, times()), "--bandwidth", "50 Mbit/s")
    found = yaml.safe_load(exact.stdout)["network"]
    assert found == {
        "latency_s": 0.005, "bandwidth_bytes_per_s": 6.25e6, "efficiency": 0.96, "message_overhead_s": 0.0003,
        "after_idle_s": 0.013, "sharing": "fair",
    }  # fmt: skip
    assert "0.0% r.m.s." in exact.stderr
    assert "reduction_s_per_byte: 2e-09" in exact.stderr


def test_a_measurement_that_the_fit_does_not_explain_causes_a_warning(tmp_path: Path) -> None:
    rows = times()
    assert "warning" not in gossim_command("calibrate", written(tmp_path, rows)).stderr
    rows[2] = (*rows[2][:3], rows[2][3] * 5)
    assert "the fit does not explain every measurement" in gossim_command("calibrate", written(tmp_path, rows)).stderr


def test_without_requests_the_overhead_is_part_of_the_latency(tmp_path: Path) -> None:
    rows = [row for row in times() if row[0] == "point_to_point"]
    done = gossim_command("calibrate", written(tmp_path, rows))
    assert "latency_s includes message_overhead_s" in done.stderr
    assert yaml.safe_load(done.stdout)["network"] == {
        "latency_s": 0.0053, "bandwidth_bytes_per_s": 6e6, "sharing": "fair",
    }  # fmt: skip


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (None, "cannot be read: No such file"),
        ("size,seconds\n1,1\n", "has no column 'operation'"),
        (
            HEADER + "allreduces,4,1000,1\n",
            "line 2: operation = 'allreduces': unknown operation; did you mean 'allreduce'",
        ),
        (HEADER + "allreduce,1,1000,1\n", "line 2: workers = '1': must be an integer >= 2"),
        (HEADER + "allreduce,4,1.5,1\n", "line 2: size_bytes = '1.5': must be an integer > 0"),
        (HEADER + "allreduce,4,1000,0\n", "line 2: seconds = '0': must be a number > 0"),
        (HEADER + "allreduce,4,1000,1\nallreduce,4,9000,1\n", "the times do not grow with the size"),
        (HEADER + "allreduce,4,1000,1\n", "needs at least two sizes of point_to_point or allreduce, but found 1"),
    ],
)
def test_unusable_files_are_rejected(tmp_path: Path, content: str | None, message: str) -> None:
    file = tmp_path / "times.csv"
    if content is not None:
        file.write_text(content)
    done = gossim_command("calibrate", file)
    assert (done.returncode, message in done.stderr) == (2, True), done.stderr


def test_unusable_options_are_rejected(tmp_path: Path) -> None:
    file = written(tmp_path, times())
    for options, message in [
        (["--bandwidth", "0"], "--bandwidth 0.0: must be > 0"),
        (["--bandwidth", "1e6"], "exceeds the link's nominal 1e+06 bytes/s"),
        (["--collective", "rings"], "unknown collective; did you mean 'ring'"),
        (["--collective", "hierarchical"], "unknown collective"),
    ]:
        done = gossim_command("calibrate", file, *options)
        assert (done.returncode, message in done.stderr) == (2, True), done.stderr
    with pytest.raises(Exception, match="no bandwidth can be fitted"):
        network_section(fit(read_times(str(file)).content)._replace(s_per_byte=0.0))


@pytest.mark.system
def test_measuring_needs_torchrun(tmp_path: Path) -> None:
    done = ran([sys.executable, "-m", "gossim.measure", "--out", tmp_path / "times.csv"])
    assert (done.returncode, "run it under torchrun" in done.stderr) == (2, True), done.stderr


@pytest.mark.slow
def test_what_torchrun_measures_can_be_calibrated(tmp_path: Path) -> None:
    run = [sys.executable, "-m", "torch.distributed.run", "--nproc-per-node", "2", "-m", "gossim.measure"]
    done = ran([*run, "--out", str(tmp_path / "times.csv"), "--repeats", "12", "--sizes", "1000", "30000000"], ROOT)
    assert done.returncode == 0, done.stderr
    found = read_times(str(tmp_path / "times.csv")).content
    assert {(case.operation, case.size_bytes) for case in found} == {
        ("request", 8), ("point_to_point", 1000), ("point_to_point", 30_000_000), ("after_idle", 30_000_000),
        ("allreduce", 1000), ("allreduce", 30_000_000),
    }  # fmt: skip
    assert {case.workers for case in found} == {2}
    assert gossim_command("calibrate", tmp_path / "times.csv").returncode == 0


@pytest.mark.sample("gloo-5e-06-12500000000.0", "nccl-5e-06-12500000000.0", "gloo-0.005-6000000.0")
@pytest.mark.parametrize(("latency_s", "bytes_per_s"), [(5e-6, 12.5e9), (1e-4, 1.25e9), (0.005, 6e6)])
@pytest.mark.parametrize("name", sorted(set(COLLECTIVES) - {"hierarchical", "measured"}))
def test_the_fit_recovers_the_constants_of_each_formula(name, latency_s, bytes_per_s):
    collective, link = COLLECTIVES[name](name=name), Link(latency_s, 1 / bytes_per_s, 0.0)
    cases = [MeasuredCase("allreduce", 8, 10**power) for power in range(3, 10)]
    own = fit({case: collective.cost(8, case.size_bytes, link).seconds for case in cases}, collective)
    assert (own.latency_s, 1 / own.s_per_byte) == pytest.approx((latency_s, bytes_per_s), rel=1e-3)
