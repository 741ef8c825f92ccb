"""The checks of the published finding start from its choices, and its page has the numbers of their table."""

import pandas as pd

from support.commands import ROOT

FINDINGS = ROOT / "docs" / "findings"


def test_the_page_has_the_speedup_of_every_check():
    lines = (FINDINGS / "when_gossip_wins.md").read_text(encoding="utf-8").splitlines()
    rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in lines if line.startswith("| ")]
    shown = pd.DataFrame(rows[1:], columns=rows[0]).set_index("cluster")
    checks = pd.read_csv(FINDINGS / "gallery" / "finding_checks.csv").query("baseline == 'synchronous'")
    assert (shown != "").sum().sum() == len(checks)
    for check in checks.itertuples():
        expected = f"{check.speedup:.2f} ({check.speedup_low:.2f}–{check.speedup_high:.2f})"
        if check.speedup == 0:
            expected = f"gossip missed the target in {check.gossip_missed} seeds"
        assert shown.loc[check.cluster, check.study] == expected


def test_the_checks_start_from_the_published_choices(monkeypatch):
    monkeypatch.syspath_prepend(ROOT)
    from tools.finding.__main__ import WINNERS

    published = pd.read_csv(FINDINGS / "gallery" / "finding.csv").query("baseline == 'synchronous'")
    assert published["cluster"].tolist() == list(WINNERS)
    for row in published.itertuples():
        for family, settings in (("gossip", row.gossip_settings), ("synchronous", row.baseline_settings)):
            if "one_hop" in settings:  # the checks do not have it
                continue
            start = WINNERS[row.cluster][family]
            assert f"momentum = {start.momentum} (Nesterov), learning_rate = {start.learning_rate}," in f"{settings},"
