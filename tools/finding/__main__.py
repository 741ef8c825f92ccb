"""Write `finding.csv` and `figures/finding.png` in a directory, or resume doing so. `--checks` tries to refute them."""

from __future__ import annotations

import json
import time
from pathlib import Path
from typing import NamedTuple

import pandas as pd
import typer

from gossim.analysis.controls.arms import WITHOUT_COMMUNICATION
from gossim.decide.map.entrants import GOSSIP, SYNC
from gossim.decide.study.score import Score
from gossim.files.atomic import write_text
from gossim.plots.figure_files import write_figures
from gossim.scenario.key_labels import PARTITION
from gossim.scenario.overrides import Sections

from ..map_checks import CHANGES
from ..maps import PARTITIONS, write_csv
from .figure import draw_finding
from .study import DELAYED, PLAIN, Start, best_of, compared

BANDWIDTH = "low bandwidth"
LATENCY = "high latency"
NON_IID = "high latency, non-IID"


def clusters(workers: int) -> dict[str, Sections]:
    """Return how each cluster differs from equal workers on fast links, by dotted key."""
    speeds = [{"workers": list(range(factor - 1, workers, 8)), "factor": factor} for factor in range(2, 9)]
    return {
        "equal workers": {},
        "one slow worker": {"compute.stragglers": [{"workers": [-1], "factor": 5}]},
        "many speeds": {"compute.stragglers": speeds},
        "erratic step times": {"compute.time_s.s": 1.0},
        BANDWIDTH: {"network.bandwidth_bytes_per_s": 339000},
        LATENCY: {"network.latency_s": 0.29},
        NON_IID: {"network.latency_s": 0.29, PARTITION: PARTITIONS["two shards"]},
    }


class Study(NamedTuple):
    """The `changes` of the task, the `rows` to run, their `baselines`, and whether it starts from `WINNERS`."""

    changes: Sections
    rows: tuple[str, ...]
    baselines: tuple[str, ...] = (SYNC,)
    is_check: bool = True


FINDING = {"finding": Study({"repeats": 12}, tuple(clusters(8)), (PLAIN, SYNC, DELAYED), is_check=False)}

PUSHING = {"algorithm.push_probability": 1.0}
ACCUMULATING = {"optimizer.accumulate": 4}
WINNERS: dict[str, dict[str, Start]] = {
    "equal workers": {GOSSIP: Start("adpsgd", 0.97, 0.00857), SYNC: Start("sync_best", 0.9, 0.03)},
    "one slow worker": {GOSSIP: Start("adpsgd", 0.97, 0.0084), SYNC: Start("sync_backup", 0.9, 0.0214)},
    "many speeds": {GOSSIP: Start("adpsgd", 0.97, 0.00857), SYNC: Start("sync_balanced", 0.9, 0.06)},
    "erratic step times": {GOSSIP: Start("adpsgd", 0.97, 0.0084), SYNC: Start("sync_backup", 0.9, 0.015)},
    BANDWIDTH: {GOSSIP: Start("osgp", 0.97, 0.00429), SYNC: Start("sync_best", 0.9, 0.084, ACCUMULATING)},
    LATENCY: {GOSSIP: Start("gosgd_push", 0.97, 0.012, PUSHING), SYNC: Start("sync_best", 0.9, 0.06, ACCUMULATING)},
    NON_IID: {GOSSIP: Start("gosgd_push", 0.9, 0.0196, PUSHING), SYNC: Start("sync_backup", 0.9, 0.06, ACCUMULATING)},
}
"""The choices without a one-hop collective, from which the searches of the checks start."""

CONTROLS = {name: Start(name, 0.6, 0.01) for name in WITHOUT_COMMUNICATION}

OTHER_SEEDS = {"seed": 100, "repeats": 8}
SLOW_LINKS = (BANDWIDTH, LATENCY)
CHECKS = {
    "controls": Study(OTHER_SEEDS, SLOW_LINKS, tuple(CONTROLS)),
    "mnist5k to 90%": Study(OTHER_SEEDS | CHANGES["mnist5k to 90%"], tuple(WINNERS)),
    "32 workers": Study(OTHER_SEEDS | {"workers": 32}, tuple(WINNERS)),
    "83%": Study(OTHER_SEEDS | {"target.averaged_test_accuracy": 0.83}, SLOW_LINKS),
}


def stored_score(folder: Path, study: Study, cluster: str, family: str) -> Score:
    """Return the evaluation of a family's best entrant, and compute it only if it is not stored yet."""
    path = folder / f"{cluster}; {family}.json"
    if not path.exists():
        began_s = time.process_time()
        start = (WINNERS[cluster] | CONTROLS)[family] if study.is_check else None
        fields = best_of(study.changes | clusters(study.changes.get("workers", 8))[cluster], family, start)
        folder.mkdir(parents=True, exist_ok=True)
        write_text(path, json.dumps(fields))
        print(f"{folder.name}; {path.stem}: {time.process_time() - began_s:.0f} s of processor time", flush=True)
    return Score(**json.loads(path.read_text(encoding="utf-8")))


def table_of(studies: dict[str, Study], out: Path) -> pd.DataFrame:
    rows = []
    for name, study in studies.items():
        for cluster in study.rows:
            gossip = stored_score(out / name, study, cluster, GOSSIP)
            for baseline in study.baselines:
                if baseline == DELAYED and cluster not in (*SLOW_LINKS, NON_IID):  # there is little to overlap
                    continue
                numbers = compared(gossip, stored_score(out / name, study, cluster, baseline))
                rows.append({"study": name, "cluster": cluster, "baseline": baseline} | numbers)
    return pd.DataFrame(rows)


def main(out: Path, checks: bool = False) -> None:
    """Write the finding, or else `finding_checks.csv`, in the directory `out`."""
    if checks:
        write_csv(out / "finding_checks.csv", table_of(CHECKS, out))
        return
    table = table_of(FINDING, out)
    write_csv(out / "finding.csv", table)
    write_figures({"finding": draw_finding(table)}, out / "figures", home=out / "figures")


if __name__ == "__main__":
    typer.run(main)
