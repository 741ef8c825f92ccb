"""The numbers of a paper's table have three significant digits, and their spread has the same decimal place."""

import numpy as np
import pytest

from gossim.analysis.cells import Outcome
from gossim.analysis.export.latex import escape_text
from gossim.report.paper_tables import _final, _to_target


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
    assert _to_target(Outcome(np.array(values, dtype=float), 0, False), factor).latex == latex


@pytest.mark.parametrize(
    ("values", "text"),
    [([0.8, 1.0], "0.900 ± 0.100"), ([-3.0, -1.0], "-2.00 ± 1.00"), ([1e-9, 3e-9], "2.00e-09 ± 1.00e-09")],
)
def test_the_mean_and_its_standard_error(values, text):
    assert _final(Outcome(np.array(values), 0, False)).text == text


def test_an_arm_that_misses_the_target_is_bold_if_it_is_not_shown_to_be_worse():
    values = np.array([1.0, np.nan, np.nan])
    assert _to_target(Outcome(values, 0, True), 1).latex == r"\textbf{not reached 2/3}"
    assert _to_target(Outcome(values, 0, False), 1).latex == "not reached 2/3"


def test_greek_letters_become_commands():
    assert escape_text("α = 1, Σ_β") == r"$\alpha$ = 1, $\Sigma$\_$\beta$"
