"""Compare the gain that `gossim advise` predicts with that of real processes on links of limited rate.

`python -m benchmarks.validation.advice` measures it again, as root on Linux with iperf3, ping and iproute2, in about
two minutes. It follows what an engineer would do on four machines:

1. Measure the links with ping and iperf3, and log step times.
2. Pass these files to `gossim advise`.
3. Run its first choice with `gossim run --real`, and the baseline as a plain DDP script (`ddp.py`).

Nothing is fitted. The result is stored in `data/advice_measured.json`, and written to docs/findings/validation.md.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from importlib.metadata import version
from pathlib import Path
from statistics import mean
from typing import Any

import pandas as pd

import gossim
from gossim.base.files import yaml12
from gossim.base.files.atomic import write_text
from gossim.decide.advice.answer import Answer

from .namespaces import Machine, cluster, launch, started
from .page import PAGE
from .recorded import DATA, ROOT
from .row import Row

STORED = DATA / "advice_measured.json"
BEGIN, END = (
    "<!-- advice: python -m benchmarks.validation.advice writes what follows -->\n",
    "<!-- end of the advice -->\n",
)

WORKERS, BITS_PER_S, GOAL = 4, 100_000_000, 0.15
REAL_S, TIMEOUT_S = 20, 400
ENVIRONMENT = {"PYTHONPATH": os.pathsep.join([str(ROOT), *sys.path])}


def rows() -> Iterator[Row]:
    """Yield the stored measurements beside what was predicted."""
    stored = json.loads(STORED.read_text())
    predicted, measured, choice = stored["predicted_s"], stored["measured_s"], stored["choice"]
    for arm in ("ddp", choice):
        yield Row("advice", arm, "step_s", measured[arm], predicted[arm])
    gains = (times["ddp"] / times[choice] for times in (measured, predicted))
    yield Row("advice", f"ddp / {choice}", "gain", next(gains), next(gains), GOAL)


def measure_links(one: Machine, other: Machine, folder: Path) -> None:
    """Write the output of ping and iperf3 between two machines."""
    (folder / "ping.txt").write_text(one.run(f"ping -c 20 -i 0.1 {other.address}"))
    server = other.command("iperf3", "--server", "--one-off", "--forceflush", "--bind", other.address)
    with started(server, stdout=subprocess.PIPE) as process:
        next(line for line in process.stdout or () if "listening" in line)
        (folder / "iperf3.json").write_text(one.run(f"iperf3 --client {other.address} --time 4 --json"))


def run_ddp(machines: Sequence[Machine], folder: Path) -> tuple[float, int]:
    """Write a step log, and return the mean seconds of a step of DDP and the size of its model in bytes."""
    launch(machines, [sys.executable, str(Path(__file__).with_name("ddp.py")), "."], folder, {}, TIMEOUT_S)
    ranks = [json.loads((folder / f"{rank}.json").read_text()) for rank in range(len(machines))]
    lines = (f"{rank},{seconds:.5f}\n" for rank, times in enumerate(ranks) for seconds in times["alone_s"])
    (folder / "steps.csv").write_text("rank,step_time_s\n" + "".join(lines))
    return mean(ranks[0]["ddp_s"]), ranks[0]["size_bytes"]


def run_choice(controller: Machine, machines: Sequence[Machine], choice: str, folder: Path) -> float:
    """Run an arm of the advice's scenario on the machines, and return its seconds per minibatch of each worker."""
    data = yaml12.read((folder / "advice" / "scenario.yaml").read_text())
    arm = {key: value for key, value in data["arms"][choice].items() if key not in ("until", "probe")}
    data |= {
        "problem": {"model": {"name": "logistic"}, "data": {"name": "digits"}, "batch_size": 8},  # padded when sent
        "optimizer": {"learning_rate": 0.1},
        "until": {"time_s": REAL_S},
        "probe": {"every_s": REAL_S},
        "repeats": 1,
        "arms": {choice: arm},
    }
    (folder / "real.yaml").write_text(yaml12.write(data))
    command = [sys.executable, "-m", "gossim", "run", "real.yaml", "--real", "--out", "real"]
    launch([controller, *machines], command, folder, ENVIRONMENT, TIMEOUT_S)
    times = pd.read_parquet(folder / "real" / "times.parquet").query("activity == 'gradient' and worker == 0")
    settings = gossim.load(data).arms[choice]
    period = getattr(settings.algorithm, "period", 1)
    starts = times["start_s"].sort_values().to_numpy()[period::period]  # whole periods, without the first
    return float((starts[-1] - starts[0]) / (len(starts) - 1) / period / settings.accumulate)


def measured(folder: Path) -> dict[str, Any]:
    """Measure the cluster, get advice, and run the baseline and the first choice."""
    with cluster(WORKERS, BITS_PER_S) as (switch, machines):
        measure_links(machines[0], machines[1], folder)
        ddp_s, size_bytes = run_ddp(machines, folder)
        advice = gossim.advise(
            folder / "steps.csv",
            latency=str(folder / "ping.txt"),
            bandwidth=str(folder / "iperf3.json"),
            model_size=f"{size_bytes}B",
            seeds=3,
            jobs=1,
            out=folder / "advice",
            quiet=True,
        )
        print(advice)
        assert isinstance(advice, Answer)
        assert advice.choice
        choice_s = run_choice(switch, machines, advice.choice, folder)
    return {
        "torch": version("torch"),
        "cores": os.cpu_count(),
        "load": round(os.getloadavg()[0], 1),
        "choice": advice.choice,
        "predicted_s": advice.frame()["time_s"].round(4).to_dict(),
        "measured_s": {"ddp": round(ddp_s, 4), advice.choice: round(choice_s, 4)},
    }


def table() -> str:
    """Return the stored comparison as Markdown."""
    stored, lines = json.loads(STORED.read_text()), ["| | predicted | measured | ratio |", "|---|---|---|---|"]
    for row in rows():
        name = f"seconds per step, `{row.case}`" if row.within is None else "gain of the first choice"
        lines.append(f"| {name} | {row.simulated:.3f} | {row.measured:.3f} | {row.ratio:.3f} |")
    machine = f"Measured with torch {stored['torch']} on {stored['cores']} cores."
    return "\n".join([*lines, "", machine, ""])


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        write_text(STORED, json.dumps(measured(Path(folder)), indent=1) + "\n")
    before, _, rest = PAGE.read_text(encoding="utf-8").partition(BEGIN)
    write_text(PAGE, f"{before}{BEGIN}\n{table()}\n{END}{rest.partition(END)[2]}")
    print(table())


if __name__ == "__main__":
    main()
