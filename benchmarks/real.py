"""Compare `--real` with its simulation, DDP and the processes of the validation, for docs/findings/validation.md.

python -m benchmarks.real [simulation] [speed] [independent]
"""

from __future__ import annotations

import json
import logging
import sys
import tempfile
import time
from pathlib import Path
from statistics import median
from typing import Any

import torch
import torch.distributed as dist

import gossim
from gossim.analysis.measures.fidelity import totals
from gossim.decide.ranking.entrants import read_entrants
from gossim.runner.backends.processes import process_context

from .validation import cases
from .validation.processes import of_pairs, of_rounds, run_workers

FAMILIES = [
    "gosgd_push",
    "gosgd_pull",
    "adpsgd",
    "dpsgd",
    "sgp",
    "allreduce",
    "diloco",
    "moshpit",
    "downpour",
    "fedbuff",
]

WORKERS, GRADIENT_S, ROUNDS, TURNS = 8, 0.02, 300, 3

SHARED = {
    "problem": {"model": {"name": "mlp", "hidden": [128]}, "data": {"name": "digits"}, "batch_size": 20},
    "optimizer": {"learning_rate": 0.1},
    "network": {"latency_s": 0.0005, "bandwidth_bytes_per_s": None},
    "probe": {"every_s": 2.0},
    "device": "cpu",
}


class Sleeping(torch.nn.Sequential):
    """The same network, whose gradient takes its time without a core."""

    def __init__(self) -> None:
        super().__init__(torch.nn.Flatten(), torch.nn.Linear(64, 128), torch.nn.ReLU(), torch.nn.Linear(128, 10))

    def forward(self, input: Any) -> Any:
        time.sleep(GRADIENT_S)
        return super().forward(input)


def simulation(folder: Path) -> None:
    compute = {
        "time_s": {"distribution": "lognorm", "s": 0.25, "scale": 0.04},
        "stragglers": [{"workers": [3], "factor": 5}],
    }
    data = SHARED | {
        "workers": 4,
        "repeats": 3,
        "until": {"time_s": 8},
        "compute": compute,
        "arms": read_entrants(FAMILIES),
    }
    runs = [gossim.run(data, folder, real=True, figures=False), gossim.run(data), gossim.run(data, times_of=folder)]
    means = [totals(run).groupby("arm").mean() for run in runs]
    shown = {
        "gradient_steps": ".0f",
        "messages_sent": ".0f",
        "idle_share": ".1%",
        "staleness_steps": ".1f",
        "train_loss": ".2f",
    }
    print("| real / as stated / with its times | steps | messages | waiting | staleness [steps] | train loss |")
    for arm in FAMILIES:
        cells = (" / ".join(format(own.at[arm, key], form) for own in means) for key, form in shown.items())
        print(f"| `{arm}` | {' | '.join(cells)} |".replace("nan / nan / nan", ""))
    print(f"largest |Σα − 1| of the real runs: {(runs[0].probes['alpha_sum'] - 1).abs().max():.1g}")


def speed(folder: Path) -> None:
    push = {"push": {"algorithm": {"name": "gosgd_push", "push_probability": 0.05}}}
    data = SHARED | {
        "workers": WORKERS,
        "until": {"gradient_steps": WORKERS * ROUNDS},
        "arms": push | read_entrants(["allreduce"]),
    }
    own = {"model": {"name": "benchmarks.real:Sleeping"}, "data": {"name": "digits"}, "batch_size": 20}
    idle, ratios = [], []
    for turn in range(TURNS):
        found = totals(gossim.run(data | {"problem": own, "compute": {"time_s": "measured"}}, real=True)).droplevel(
            "seed"
        )
        idle.append(found.at["push", "idle_share"])
        ratios.append(_ddp_s(folder / str(turn)) / found.at["allreduce", "time_s"])
        print(
            f"idle {idle[-1]:.2%}; a round {found.at['allreduce', 'time_s'] / ROUNDS:.4f} s, "
            f"{ratios[-1]:.2f} of DDP's speed"
        )
    print(f"medians: gosgd_push idles {median(idle):.1%}; allreduce has {median(ratios):.2f} times the speed of DDP")


def _ddp_s(file: Path) -> float:
    context: Any = process_context()
    seconds = context.Value("d")
    processes = [context.Process(target=_ddp, args=(rank, file, seconds)) for rank in range(WORKERS)]
    for process in processes:
        process.start()
    for process in processes:
        process.join()
    return float(seconds.value)


def _ddp(rank: int, file: Path, seconds: Any) -> None:
    torch.set_num_threads(1)
    dist.init_process_group("gloo", file.as_uri(), rank=rank, world_size=WORKERS)
    model = torch.nn.parallel.DistributedDataParallel(Sleeping())
    optimizer, inputs, labels = torch.optim.SGD(model.parameters(), 0.1), torch.ones(20, 64), torch.arange(20) % 10
    for rounds in (5, ROUNDS):
        begun_s = time.monotonic()
        for _ in range(rounds):
            optimizer.zero_grad()
            torch.autograd.backward(torch.nn.functional.cross_entropy(model(inputs), labels))
            optimizer.step()
    seconds.value = time.monotonic() - begun_s
    dist.destroy_process_group()


def independent(folder: Path) -> None:
    run_workers(folder)
    ranks = [json.loads((folder / f"{rank}.json").read_text()) for rank in range(cases.WORKERS)]
    print("| case | by hand / --real |")
    for name, algorithm in cases.CASES.items():
        data = cases.arm_for(name, {"latency_s": 0.0, "bandwidth_bytes_per_s": None}).model_dump(mode="json")
        if name in cases.ROUNDS:
            data["until"] = {"gradient_steps": cases.WORKERS * cases.ROUNDS[name] * algorithm.get("period", 1)}
        arms = {name: {"algorithm": data.pop("algorithm")}}
        run = gossim.run(data | {"arms": arms, "repeats": len(cases.SEEDS)}, real=True)
        for entry, (_, last) in zip(run.manifest["runs"], totals(run).iterrows(), strict=True):
            seen = [rank[f"{name}/{entry['seed']}"] for rank in ranks]
            theirs = of_rounds(seen) if name in cases.ROUNDS else of_pairs(seen, name == "pull")
            ours = {
                "steps": last["gradient_steps"],
                "sent": last["messages_sent"],
                "total": last["time_s"],
                "stale_s": entry["staleness_s"],
                "wait": 1 - run.of_run("activities", name, entry["seed"])["computing_s"][:-1].mean() / last["time_s"],
            }
            both = ", ".join(f"{key} {theirs[key]:.3g} / {value:.3g}" for key, value in ours.items() if key in theirs)
            print(f"| {name}, seed {entry['seed']} | {both} |")


if __name__ == "__main__":
    logging.disable(logging.WARNING)
    for part in (simulation, speed, independent):
        if part.__name__ in sys.argv or len(sys.argv) == 1:
            with tempfile.TemporaryDirectory() as made:
                part(Path(made))
