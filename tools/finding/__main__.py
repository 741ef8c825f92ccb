"""Write `finding.csv` and `figures/finding.png` in a directory, or resume doing so. `--checks` tries to refute them."""

from __future__ import annotations

from pathlib import Path
from typing import Any, NamedTuple

import pandas as pd
import typer

from gossim.base.files.atomic import write_text
from gossim.decide.map.entrants import GOSSIP, LOCAL, SYNC
from gossim.decide.study.axes import MOMENTUM, NESTEROV
from gossim.decide.study.score import SCORE
from gossim.plots.figure_files import write_figures
from gossim.scenario.controls.names import NO_COMMUNICATION, SYNC_BEST, WITHOUT_COMMUNICATION
from gossim.scenario.key_labels import PARTITION
from gossim.scenario.overrides import LEARNING_RATE, ScenarioDict

from .figure import draw_finding
from .measured import DATA_CENTRE, MEASURED, MOBILE, measured_cluster
from .study import ACCUMULATING, ACCUMULATING_RENNALA, EAGER, HANDSHAKE, HUB, PLAIN, RENNALA, Cluster, Setting, compared
from .summary import PUBLISHED

EQUAL = "equal workers"
ERRATIC = "erratic step times"
BANDWIDTH = "low bandwidth"
LATENCY = "high latency"
NON_IID = "high latency, non-IID"
JITTER = "erratic message delays"
CHURN = "churn"

TWO_CLASSES = {PARTITION: {"name": "shards", "per_worker": 2}}


def clusters(workers: int) -> dict[str, ScenarioDict]:
    """Return how each invented cluster differs from equal workers on fast links, by dotted key."""
    speeds = [{"workers": list(range(factor - 1, workers, 8)), "factor": factor} for factor in range(2, 9)]
    return {
        EQUAL: {},
        "one slow worker": {"compute.stragglers": [{"workers": [-1], "factor": 5}]},
        "many speeds": {"compute.stragglers": speeds},
        ERRATIC: {"compute.time_s.s": 1.0},
        BANDWIDTH: {"network.bandwidth_bytes_per_s": 339000},
        LATENCY: {"network.latency_s": 0.29},
        NON_IID: {"network.latency_s": 0.29, **TWO_CLASSES},
        JITTER: {"network.jitter_s": {"distribution": "lognorm", "s": 2, "scale": 0.01}},
        CHURN: {
            "faults": [{"name": "churn", "mean_up_s": 30, "mean_down_s": 5, "parameters": "fetched"}],
            "heartbeat_timeout_s": 5,
        },
    }


class Study(NamedTuple):
    """The `changes` of the task, the `rows` to run, and the families or entrants on each side of the comparison.

    Studies with the same `name` share their searches. A study with `settings`, by family, runs those without a search.
    """

    name: str
    changes: ScenarioDict
    rows: tuple[str, ...]
    baselines: tuple[str, ...] = (SYNC,)
    methods: tuple[str, ...] = (GOSSIP,)
    settings: dict[str, Setting] | None = None


ALL = (*MEASURED, *clusters(8))
UNRELIABLE = (JITTER, CHURN)
RELIABLE = tuple(name for name in clusters(8) if name not in UNRELIABLE)
BASELINES = (PLAIN, SYNC, LOCAL)
METHODS = (GOSSIP, "gosgd_pull", "gosgd_push")
FINDING = [
    Study("finding", {"repeats": 12}, (*MEASURED, *RELIABLE, CHURN), BASELINES, METHODS),
    Study("finding", {"repeats": 12}, MOBILE, (ACCUMULATING_RENNALA, HUB), METHODS),
]

OTHER_SEEDS = {"seed": 100, "repeats": 8}
MNIST = {
    "problem.data.name": "mnist5k",
    "problem.data.validation": 0.2,
    "problem.evaluate": {"train_samples": 16},
    "target.averaged_test_accuracy": 0.9,
}
STRICTER = {"target.averaged_test_accuracy": 0.84}
MILDER_JITTER = {"network.jitter_s": {"distribution": "lognorm", "s": 1, "scale": 0.02}}
SERVERS = (RENNALA, ACCUMULATING_RENNALA, HUB)

FIXED = {
    GOSSIP: Setting("adpsgd", {LEARNING_RATE: 0.006, MOMENTUM: 0.97, NESTEROV: True}),
    LOCAL: Setting("local_sgd", {LEARNING_RATE: 0.0063, MOMENTUM: 0.97, NESTEROV: True}),
    SYNC: Setting(SYNC_BEST, {LEARNING_RATE: 0.0214, MOMENTUM: 0.9, NESTEROV: True}),
}
"""Settings from `finding.csv`: those of gossip and local SGD under churn, and that of all-reduce with equal workers."""

CHECKS = [
    Study("finding", {"repeats": 12}, ("rural 5G",), (NO_COMMUNICATION,)),
    Study("finding", {"repeats": 12}, ("rural 5G",), (*BASELINES, ACCUMULATING_RENNALA, HUB), (HANDSHAKE,)),
    Study("finding", {"repeats": 12}, (ERRATIC,), (*EAGER, *SERVERS, ACCUMULATING, *WITHOUT_COMMUNICATION)),
    Study("mnist5k to 90%", OTHER_SEEDS | MNIST, RELIABLE),
    Study("32 workers", OTHER_SEEDS | {"workers": 32}, (ERRATIC,), (SYNC, LOCAL)),
    Study("32 workers to 84%", OTHER_SEEDS | {"workers": 32} | STRICTER, (ERRATIC,), (SYNC, LOCAL)),
    Study("finding", {"repeats": 12}, (JITTER,), BASELINES, METHODS),
    Study("finding", {"repeats": 12}, UNRELIABLE, SERVERS),
    Study("non-IID", OTHER_SEEDS | TWO_CLASSES, (JITTER,), (SYNC, LOCAL)),
    Study("to 84%", OTHER_SEEDS | STRICTER, (JITTER,), (SYNC, LOCAL)),
    Study("32 workers", OTHER_SEEDS | {"workers": 32}, (JITTER,), (SYNC, LOCAL)),
    Study("milder jitter", OTHER_SEEDS | MILDER_JITTER, (JITTER,), (SYNC, LOCAL)),
    Study("regrouping in 1 s", {"repeats": 12, "regroup_s": 1}, (CHURN,), (SYNC, LOCAL)),
    Study("detection in 0.1 s", {"repeats": 12, "heartbeat_timeout_s": 0.1}, (CHURN,), (SYNC, LOCAL), settings=FIXED),
    Study("more momentum", {"repeats": 12}, (EQUAL, DATA_CENTRE), settings=FIXED),
]


def rows_of(folder: Path, study: Study, row: str) -> list[dict[str, Any]]:
    """Compare each method with each baseline on one cluster."""
    changes = measured_cluster(row, folder) if row in MEASURED else clusters(study.changes.get("workers", 8))[row]
    cluster = Cluster(folder / row, changes | study.changes)
    scores = {}
    for family in (*study.methods, *study.baselines):
        if study.settings:
            scores[family] = cluster.result_at(study.settings[family])
        else:
            scores[family] = cluster.result(cluster.best_of(cluster.members(family)), SCORE)

    rows = []
    for method in study.methods:
        for baseline in study.baselines:
            names = {"study": folder.name, "cluster": row, "method": method, "baseline": baseline}
            rows.append(names | compared(scores[method], scores[baseline]))
    return rows


def table_of(studies: list[Study], out: Path, only: list[str] | None, file: str) -> pd.DataFrame:
    """Run the studies. If `only` names some clusters or studies, the other rows are those of the published `file`."""
    published = pd.read_csv(PUBLISHED / file)
    rows = []
    for study in studies:
        for row in study.rows:
            if only and row not in only and study.name not in only:
                of_study = published[(published["study"] == study.name) & (published["cluster"] == row)]
                of_study = of_study[of_study["method"].isin(study.methods)]
                rows += of_study[of_study["baseline"].isin(study.baselines)].to_dict("records")
            else:
                rows += rows_of(out / study.name, study, row)
    return pd.DataFrame(rows)


def write_csv(path: Path, table: pd.DataFrame) -> None:
    write_text(path, table.to_csv(index=False, float_format="%.4g", lineterminator="\n"))


def main(out: Path, checks: bool = False, only: list[str] | None = None) -> None:
    """Write the finding, or else `finding_checks.csv`, in the directory `out`. `--only` names a cluster or a study."""
    studies = CHECKS if checks else FINDING
    names = [*ALL, *dict.fromkeys(study.name for study in studies)]
    if not set(only or ()) <= set(names):
        raise typer.BadParameter(f"--only must be one of: {'; '.join(names)}")

    out.mkdir(parents=True, exist_ok=True)
    if checks:
        write_csv(out / "finding_checks.csv", table_of(studies, out, only, "finding_checks.csv"))
        return
    table = table_of(studies, out, only, "finding.csv")
    write_csv(out / "finding.csv", table)
    write_figures({"finding": draw_finding(table)}, out / "figures", home=out / "figures")


if __name__ == "__main__":
    typer.run(main)
