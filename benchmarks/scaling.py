"""How cost grows with the size of a job: `python -m benchmarks.scaling`.

Each job is measured at its usual size, and at ten and a hundred times that. The exponent is that of the last step, so 1
is in proportion. A second table has the cost of a step at 100 and at 1,000 workers, and a third that of timing-only
advice for 512 machines, which takes minutes. An argument selects the rows whose name contains it.
"""

from __future__ import annotations

import copy
import logging
import math
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import numpy as np
from rich.console import Console
from rich.table import Table

import gossim
from benchmarks.work import PUSH, scenario_of
from gossim.analysis.export.chrome_trace import write_trace
from gossim.decide.advice.advisor import Advisor
from gossim.decide.advice.inputs.request import AdviceRequest
from gossim.problems.data import load_data
from gossim.problems.data.csv import CSV

Work = Callable[[], object]


def arms(count: int, folder: Path) -> Work:
    scenario = scenario_of(PUSH, workers=2, steps=5, rates=[0.001 * (n + 1) for n in range(count)])
    return lambda: gossim.run(scenario).sentences()


def messages(algorithm: dict[str, Any], workers: int) -> Work:
    scenario = scenario_of(algorithm, workers=workers, steps=3) | {"until": {"gradient_steps": 3 * workers}}
    scenario["network"] |= {"message_bytes": 10**5}
    return partial(gossim.run, scenario | {"probe": {"every_s": 1000}}, gradients=False)


def table(rows: int, columns: int, folder: Path) -> Work:
    numbers = np.random.default_rng(0).random((rows, columns))
    header = ",".join(f"c{n}" for n in range(columns))
    np.savetxt(folder / "d.csv", numbers, "%.4f", ",", header=header, comments="")
    return partial(load_data, CSV(file=str(folder / "d.csv"), target="c0", task="regression"))


def stored(write: Callable[[gossim.Results, Path], object], rows: int, folder: Path) -> Work:
    scenario = scenario_of(PUSH, workers=1000, steps=50) | {"probe": {"every_s": 5000 / rows}}
    gossim.run(scenario, folder / "run", gradients=False, figures=False)
    return lambda: write(gossim.Results.open(folder / "run"), folder / "out")


JOBS: dict[str, tuple[int, Callable[[int, Path], Work]]] = {
    "arms": (2, arms),
    "workers around a server": (10, lambda size, _: messages({"name": "downpour"}, size)),
    "links of a complete graph": (164, lambda size, _: messages({"name": "dpsgd"}, math.isqrt(size))),
    "rows of a CSV": (10_000, lambda size, folder: table(size, 10, folder)),
    "columns of a CSV": (300, partial(table, 100)),
    "rows for a trace": (10_000, partial(stored, write_trace)),
    "rows for a report": (10_000, partial(stored, gossim.Results.report)),
}


def direct(workers: int, folder: Path) -> Work:
    scenario = scenario_of({"name": "allreduce", "collective": "direct"}, workers)
    scenario["network"] = {"places": {"us": workers // 2, "europe": workers // 2}, "message_bytes": 10**8}
    return _timing_only(scenario)


def server(workers: int, folder: Path) -> Work:
    scenario = scenario_of({"name": "downpour"}, workers)
    scenario["network"] |= {"message_bytes": 10**5}  # the server's link is enough for about 12 workers
    return _timing_only(scenario)


def _timing_only(scenario: dict[str, Any]) -> Work:
    changes = {"until": {"gradient_steps": ROUNDS * scenario["workers"]}, "probe": {"every_s": 1e6}}
    return partial(gossim.run, scenario | changes, gradients=False)


def advice(sections: dict[str, Any], workers: int, folder: Path) -> Work:
    """Return advice for a cluster. Without `compute`, each machine has a log of 1,000 steps."""
    question = AdviceRequest(copy.deepcopy(sections) | {"workers": workers})
    question.set("network.message_bytes", "500MB")
    if "compute" not in sections:
        random = np.random.default_rng(0)
        times = random.uniform(0.11, 0.13, (workers, 1)) * random.lognormal(0, 0.1, (workers, 1000))
        rows = (f"{rank},{seconds:.4f}\n" for rank in range(workers) for seconds in times[rank])
        (folder / "steps.csv").write_text("rank,seconds\n" + "".join(rows))
        question.set("compute.time_s", {"replay": str(folder / "steps.csv"), "worker": "rank", "column": "seconds"})
    question.complete()
    return partial(Advisor(question, folder, seeds=10, jobs=1, may_reduce_seeds=True).answer, {})


ROUNDS, MACHINES = 10, 512

STEPS = {"step of direct between places": direct, "step with an overloaded, fairly shared server": server}

UNIFORM = {"latency_s": "1ms", "bandwidth_bytes_per_s": "10Gbit/s"}
CLUSTERS: dict[str, dict[str, Any]] = {
    "advice: distribution, uniform links": {
        "compute": {"time_s": {"distribution": "lognorm", "s": 0.25, "scale": 0.12}},
        "network": UNIFORM,
    },
    "advice: logs, uniform links": {"network": UNIFORM},
    "advice: constant, two places": {
        "compute": {"time_s": 0.12},
        "network": {"places": {"us": MACHINES // 2, "europe": MACHINES // 2}},
    },
}


def seconds(prepare: Callable[[int, Path], Work], size: int) -> float:
    with TemporaryDirectory() as folder:
        work, began = prepare(size, Path(folder)), time.process_time()
        work()
        return time.process_time() - began


def exponents(word: str = "") -> Table:
    """Measure the jobs with this word in their name."""
    shown = Table("job", "usual size", "seconds", "× 10", "× 100", "exponent")
    for name, (size, prepare) in JOBS.items():
        if word in name:
            _, *times = [seconds(prepare, size * factor) for factor in (1, 1, 10, 100)]  # the first has the imports
            shown.add_row(name, f"{size:,}", *(f"{each:.2f}" for each in (*times, math.log10(times[2] / times[1]))))
    return shown


def step_costs(word: str = "") -> Table:
    """Measure the processor time per gradient step, including the setup of a run. The ratio should be at most 2."""
    shown = Table("job", "µs at 100 workers", "µs at 1,000", "ratio")
    for name, prepare in STEPS.items():
        if word in name:
            small, large = (
                min(seconds(prepare, size) for _ in range(3)) / (ROUNDS * size) * 1e6 for size in (100, 1000)
            )
            shown.add_row(name, f"{small:.0f}", f"{large:.0f}", f"{large / small:.2f}")
    return shown


def advice_costs(word: str = "") -> Table:
    """Measure advice in one process, and compare it with a million steps of all-reduce on the same machine."""
    shown = Table("job", "seconds", "millions of all-reduce steps")
    for name, sections in CLUSTERS.items():
        if word in name:
            million_s = 20 * seconds(lambda size, _: _timing_only(scenario_of({"name": "allreduce"}, size)), 5000)
            advice_s = seconds(partial(advice, sections), MACHINES)
            shown.add_row(name, f"{advice_s:.0f}", f"{advice_s / million_s:.1f}")
    return shown


if __name__ == "__main__":
    logging.disable()
    for measure in (exponents, step_costs, advice_costs):
        if (measured := measure(*sys.argv[1:])).rows:
            Console().print(measured)
