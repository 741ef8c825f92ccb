"""The page of the published finding has the numbers and the conclusions of its tables."""

import pandas as pd

from support.commands import ROOT

FINDINGS = ROOT / "docs" / "findings"
PUBLISHED = pd.read_csv(FINDINGS / "gallery" / "finding.csv")
CHECKS = pd.read_csv(FINDINGS / "gallery" / "finding_checks.csv")
AVOIDS_STALLS = CHECKS["method"] == "gossip that avoids stalls"
CHECKS.loc[AVOIDS_STALLS, ["study", "method"]] = ["avoids stalls", "gossip"]

LEAD = 1.3
COLUMNS = ["all-reduce", "local SGD"]
RIVALS = {
    "plain all-reduce": "all-reduce",
    "synchronous": "all-reduce",
    "accumulating all-reduce": "all-reduce",
    "local SGD": "local SGD",
    "rennala": "`rennala`",
    "accumulating rennala": "`rennala`",
    "server without waiting": "`hub`",
    "eager_sgd, solo": "`eager_sgd`",
    "eager_sgd, majority": "`eager_sgd`",
    "no_communication": "no communication",
    "one_worker": "one worker",
}


def speedup_of(row):
    interval = "" if pd.isna(row.speedup_low) else f" ({row.speedup_low:.2f}–{row.speedup_high:.2f})"
    return f"{row.speedup:.2f}{interval}"


def rows_of_the_checks():
    """Return a line of the table for each check, with the smallest speedup over each rival."""
    both = pd.concat([PUBLISHED, CHECKS]).query("method == 'gossip'").sort_values("speedup")
    best = both.assign(rival=both["baseline"].map(RIVALS)).drop_duplicates(["cluster", "study", "rival"])

    lines = []
    for cluster, checks in CHECKS.groupby("cluster", sort=False):
        for study in checks["study"].unique():
            rows = best[(best["cluster"] == cluster) & (best["study"] == study)]
            shown = {row.rival: speedup_of(row) for row in rows.itertuples()}
            cells = [cluster, "" if study == "finding" else study, *(shown.pop(rival, "") for rival in COLUMNS)]
            cells.append("<br>".join(f"{rival}: {text}" for rival, text in shown.items()))
            lines.append(f"| {' | '.join(cells)} |")
    return lines


def test_one_table_has_every_check_with_each_rival_at_its_best():
    lines = (FINDINGS / "when_gossip_wins.md").read_text(encoding="utf-8").splitlines()
    _, *rows = (line for line in lines if line.startswith("| "))
    assert sorted(rows) == sorted(rows_of_the_checks())


def test_some_rival_ties_or_wins_on_every_cluster():
    least = PUBLISHED.groupby(["method", "cluster"])["speedup"].min()
    assert len(least) == 3 * 11
    assert least.max() < LEAD
    push = least["gosgd_push"]
    assert set(push[push > 1 / LEAD].index) == {"5G, weak signal", "high latency", "churn"}


def test_only_on_rural_5g_gossip_wins_against_all_reduce_and_local_sgd_and_there_the_servers_win():
    speedups = PUBLISHED.query("method == 'gossip'").pivot(index="cluster", columns="baseline", values="speedup")
    wins = (speedups[["plain all-reduce", "synchronous", "local SGD"]] >= LEAD).all(axis="columns")
    assert list(wins[wins].index) == ["rural 5G"]
    assert speedups.loc["rural 5G", "accumulating rennala"] < 1 / LEAD
    assert round(1 / speedups.loc["rural 5G", "server without waiting"], 1) == 2.3


def test_more_momentum_turns_two_losses_into_ties_with_the_same_all_reduce():
    fixed = CHECKS.query("study == 'more momentum'").set_index("cluster")
    tuned = PUBLISHED.query("method == 'gossip' and baseline == 'synchronous'").set_index("cluster").loc[fixed.index]
    assert len(fixed) == 2
    assert fixed["baseline_settings"].equals(tuned["baseline_settings"])
    assert tuned["speedup"].max() < 1 / LEAD < fixed["speedup"].min()


def test_gossip_that_avoids_stalls_still_loses_to_hub_and_ties_with_rennala():
    speedups = CHECKS[AVOIDS_STALLS].set_index("baseline")["speedup"]
    assert 1 / LEAD < speedups["accumulating rennala"] < LEAD < 1 / speedups["server without waiting"]
