"""Tables for the terminal: the comparison of arms, the gradient weights, and the wall-time profile."""

from __future__ import annotations

from collections.abc import Mapping

import pandas as pd
from rich import box
from rich.markup import escape
from rich.table import Table

from ..analysis.text.rendering import terminal_table
from ..analysis.text.summary_table import shown_table
from ..analysis.weights.gradient_weights import GradientWeights
from ..base.errors import printable
from ..base.formatting import format_percent
from ..profiling import SHARES
from ..results import Results, ResultsSideBySide

PRINTED_WORKERS = 64


def comparison(results: Results | ResultsSideBySide) -> Table:
    """Return the arms side by side, mean ± standard error over seeds."""
    return terminal_table(shown_table(results.summary(), results.scenario), results.scenario.shown_title)


def weights_table(weights_by_arm: Mapping[str, GradientWeights]) -> Table:
    """Return, for each arm, the numbers of computed and used gradients, and statistics of the weight sum per step τ."""
    table = Table(box=box.HORIZONTALS, pad_edge=False)
    table.add_column("arm", no_wrap=True)
    for heading in ("gradients", "used", "weight\nof x⁰", "Σ_m a_m\nfirst τ", "mean\nover τ", "smallest", "largest"):
        table.add_column(heading, justify="right")
    for arm, (gradients, sums, initial) in weights_by_arm.items():
        used = gradients[gradients["used_s"].notna()].groupby("worker")["step"].max()
        last = used.reindex(gradients["worker"].unique()).min(skipna=False)  # NaN for a worker without used gradients
        common_sums = sums.loc[sums["step"] <= last, "a_sum"]
        numbers = [sums["a_sum"].iloc[0], common_sums.mean(), common_sums.min(), common_sums.max()]
        counts = [f"{len(gradients):,}", f"{gradients['used_s'].count():,}"]
        table.add_row(escape(printable(arm)), *counts, *("–" if n != n else f"{n:.4g}" for n in (initial, *numbers)))
    table.caption = "Mean, smallest and largest value over all τ that every worker has reached."
    return table


def shares_table(shares_by_arm: Mapping[str, pd.DataFrame]) -> Table:
    """Return each worker's share in each arm, beside its fair share. Arms with the same fair shares are adjacent."""
    by_worker = {arm: shares.set_index("worker") for arm, shares in shares_by_arm.items()}
    lowest = pd.concat([shares["share"] / shares["fair_share"] for shares in by_worker.values()], axis=1).min(axis=1)
    workers = sorted(lowest.nsmallest(PRINTED_WORKERS).index)

    arms_by_fair: dict[tuple[float, ...], list[str]] = {}
    for arm, shares in by_worker.items():
        arms_by_fair.setdefault(tuple(shares["fair_share"]), []).append(arm)
    columns: list[tuple[str, pd.Series]] = []
    for arms in arms_by_fair.values():
        columns.append(("fair share", by_worker[arms[0]]["fair_share"]))
        columns += [(arm, by_worker[arm]["share"]) for arm in arms]

    table = Table(box=box.HORIZONTALS, pad_edge=False)
    table.add_column("worker", no_wrap=True)
    for heading, _ in columns:
        table.add_column(escape(printable(heading)), justify="right")
    for worker in workers:
        is_slow = any(shares["slow"].get(worker, False) for shares in by_worker.values())
        cells = [format_percent(values[worker]) if worker in values else "–" for _, values in columns]
        table.add_row(f"{worker} (slow)" if is_slow else str(worker), *cells)
    table.caption = "The share of each worker's gradients in the final model, with plain SGD."
    if len(workers) < len(lowest):
        table.caption += f" These are the {len(workers)} most neglected of {len(lowest):,} workers; --out writes all."
    return table


def wall_time(seconds: Mapping[str, float]) -> Table:
    """Return the wall time of a run by category, in seconds and percent."""
    total_s = sum(seconds.values())
    table = Table(title="where the wall time went", box=box.HORIZONTALS, pad_edge=False, show_footer=True)
    table.add_column("category", "all", no_wrap=True)
    table.add_column(escape("[s]"), f"{total_s:,.2f}", justify="right", no_wrap=True)
    table.add_column(escape("[%]"), "100.0", justify="right", no_wrap=True)
    table.add_column("description")
    for name, share_s in seconds.items():
        table.add_row(name, f"{share_s:,.2f}", f"{100 * share_s / total_s:.1f}", SHARES[name])
    return table
