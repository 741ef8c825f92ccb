"""The numbers of a paper's table have three significant digits, and their spread has the same decimal place."""

import numpy as np
import pytest

from gossim.analysis.comparisons.cells import CellResult
from gossim.analysis.export.latex import escape_text
from gossim.report.paper_tables import BEST, BEST_MEAN, TIE, _final, _standing, _to_target


@pytest.mark.parametrize(
    ("values", "factor", "latex"),
    [
        ([1.5, 1.5, 3, 4.5, 4.5], 1, "${3.00}^{+1.50}_{-1.50}$"),
        ([1, 1.4, 2, 3.4, 4], 1, "${2.00}^{+1.40}_{-0.60}$"),
        ([1, 1200, 1234, 5000, 6000], 1, "${1{,}230}^{+3{,}770}_{-30}$"),
        ([1, 999.9, 999.96, 1500, 6000], 1, "${1{,}000}^{+500}_{-0.06}$"),
        ([670_800] * 5, 1e-3, "${671}$"),
        ([0, 0, 0, 0.5, 1], 1, "${0.00}^{+0.50}_{-0.00}$"),
        ([1e12, 1e12, 1.5e12, 1.53e12, 2e12], 1, r"${1.50 \times 10^{12}}^{+3 \times 10^{10}}_{-5.0 \times 10^{11}}$"),
    ],
)
def test_the_median_and_its_quartiles(values, factor, latex):
    assert _to_target(CellResult(np.array(values, dtype=float), 0, False), factor).latex == latex


@pytest.mark.parametrize(
    ("values", "text"),
    [([0.8, 1.0], "0.900 ± 0.100"), ([-3.0, -1.0], "-2.00 ± 1.00"), ([1e-9, 3e-9], "2.00e-09 ± 1.00e-09")],
)
def test_the_mean_and_its_standard_error(values, text):
    assert _final(CellResult(np.array(values), 0, False)).text == text


@pytest.mark.parametrize(
    ("values", "resolution_s", "latex"),
    [
        ([6.06, 6.56, 8.06], 0.5, "${6.6}^{+1.5}_{-0.5}$"),
        ([6.06, 6.56, 8.06], 0.001, "${6.56}^{+1.50}_{-0.50}$"),
        ([11.09, 11.1, 11.12], 1, "${11}$"),
        ([11.09, 11.1, np.nan], 1, r"${11}^{+\infty}_{-0}$ (not reached 1/3)"),
        ([101, 121, 161], 20, "${120}^{+40}_{-20}$"),
        ([0.002] * 3, 0.1, "${0.0}$"),
    ],
)
def test_a_time_has_only_the_digits_that_the_probes_resolve(values, resolution_s, latex):
    assert _to_target(CellResult(np.array(values, dtype=float), 0, False), 1, resolution_s=resolution_s).latex == latex


def test_only_the_best_median_time_is_best():
    values = {"tie": [1, 3, 4], "best": [2, 2, 9], "equal": [1, 2, 3], "missed": [1, np.nan, np.nan], "worse": [9] * 3}
    by_arm = {arm: CellResult(np.array(each), 0, arm != "worse") for arm, each in values.items()}
    assert [_standing(arm, by_arm, True, False) for arm in by_arm] == [[TIE], [BEST], [BEST], [TIE], []]


@pytest.mark.parametrize("sign", [1, -1])
def test_only_the_best_mean_of_a_final_value_is_best(sign):
    values = {"best_median": [2, 2, 9], "best_mean": [1, 3, 4], "worse": [9] * 3}
    by_arm = {arm: CellResult(sign * np.array(each), 0, arm != "worse") for arm, each in values.items()}
    assert [_standing(arm, by_arm, False, sign < 0) for arm in by_arm] == [[TIE], [BEST_MEAN], []]


def test_greek_letters_become_commands():
    assert escape_text("α = 1, Σ_β") == r"$\alpha$ = 1, $\Sigma$\_$\beta$"
