"""The page of the published finding has the numbers and the conclusions of its tables."""

import pandas as pd

from support.commands import ROOT

FINDINGS = ROOT / "docs" / "findings"
JITTER = "erratic message delays"
UNRELIABLE = [JITTER, "churn"]


def test_the_page_has_the_speedup_of_every_check():
    lines = (FINDINGS / "when_gossip_wins.md").read_text(encoding="utf-8").splitlines()
    rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in lines if line.startswith("| ")]
    shown = pd.DataFrame(rows[1:], columns=rows[0]).set_index("cluster")
    checks = pd.read_csv(FINDINGS / "gallery" / "finding_checks.csv").query("baseline == 'synchronous'")
    checks = checks[~checks["cluster"].isin(UNRELIABLE)]
    assert (shown != "").sum().sum() == len(checks)
    for check in checks.itertuples():
        expected = f"{check.speedup:.2f} ({check.speedup_low:.2f}–{check.speedup_high:.2f})"
        if check.speedup == 0:
            expected = f"gossip missed the target in {check.gossip_missed} seeds"
        assert shown.loc[check.cluster, check.study] == expected


def test_the_page_has_every_check_of_the_unreliable_clusters():
    page = (FINDINGS / "when_gossip_wins.md").read_text(encoding="utf-8")
    checks = pd.read_csv(FINDINGS / "gallery" / "finding_checks.csv")
    checks = checks[checks["cluster"].isin(UNRELIABLE)]
    for check in checks.itertuples():
        interval = "no interval" if pd.isna(check.speedup_low) else f"{check.speedup_low:.2f}–{check.speedup_high:.2f})"
        assert f"{check.speedup:.2f} ({interval}" in page

    least = checks.groupby(["study", "cluster"])["speedup"].min()
    wins = ["32 workers", "to 84%"]
    assert least[wins].min() > 2
    assert least.drop(wins).between(1 / 1.3, 1.3).tolist() == [True] * 5


def test_gossip_leads_every_baseline_only_with_erratic_delays():
    published = pd.read_csv(FINDINGS / "gallery" / "finding.csv")
    least = published.groupby(["method", "cluster"])["speedup"].min()
    assert len(least) == 3 * 9
    assert len(published) == 3 * len(least)
    assert least["gosgd_push", JITTER] > 2
    assert least.drop(JITTER, level="cluster").max() < 1.3
    gosgd = least.drop("gossip").drop(UNRELIABLE, level="cluster")
    assert list(gosgd[gosgd > 1 / 1.4].index) == [("gosgd_push", "high latency")]
