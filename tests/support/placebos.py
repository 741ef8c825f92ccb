"""Algorithms without an idea, each with the built-in algorithm that a user would compare it with.

The templates are read from the manual and the playground, so the tests follow their changes. The other placebos are
copies by `gossim new`, examples with their idea switched off, and the template with one trivial advantage.
"""

import importlib
import re
from pathlib import Path
from typing import NamedTuple

from scipy.stats import ttest_rel

import gossim
from support.commands import ROOT, gossim_command

LEAST_GAIN = 0.05
"""A win is a test loss that is lower by this share, and by a paired test at 5%."""

RATE = r"learning rate [\d.]+, which may favor"
BYTES = r"\bsent\b|as many bytes"
WORK = r"as many samples|as long as"
"""How a screen names each advantage."""


class Longer(gossim.Algorithm):
    """Three times the learning rate."""

    def worker(self, w):
        while True:
            g = yield from w.compute_gradient()
            w.step(3 * g)
            w.x = yield from w.gossip(w.x)


class Heavy(gossim.Algorithm):
    """A momentum that no field declares."""

    def worker(self, w):
        momentum = w.zeros()
        while True:
            g = yield from w.compute_gradient()
            momentum = 0.9 * momentum + g
            w.step(g + 0.9 * momentum)
            w.x = yield from w.gossip(w.x)


class Chatty(gossim.Algorithm):
    """Three rounds of gossip in each step."""

    def worker(self, w):
        while True:
            g = yield from w.compute_gradient()
            w.step(g)
            for _ in range(3):
                w.x = yield from w.gossip(w.x)


class Tracking(gossim.Algorithm):
    """Gradient tracking, as one writes it from the template."""

    def worker(self, w):
        y = w.zeros()
        previous = w.zeros()
        while True:
            g = yield from w.compute_gradient()
            y = y + g - previous
            previous = g
            w.step(y)
            w.x, y = yield from w.gossip(w.x, y)


class Placebo(NamedTuple):
    """The `source` is a class, a file of the project, or a built-in algorithm that `gossim new` copies."""

    source: type | str
    rival: str
    advantage: str | None = None
    fields: tuple = ()

    def algorithm(self, name):
        """Return the algorithm. A module is written into the working directory, which must be importable."""
        if isinstance(self.source, type):
            return self.source

        file = Path(f"placebo_{name}.py")
        if "." in self.source:
            file.write_text(first_algorithm_in(ROOT / self.source), "utf-8")
        else:
            assert gossim_command("new", self.source, "--out", file.name, cwd=Path.cwd()).returncode == 0
        importlib.invalidate_caches()

        class_name = re.search(r"^class (\w+)\(", file.read_text("utf-8"), re.MULTILINE)[1]
        return {"name": f"{file.stem}:{class_name}", **dict(self.fields)}


def first_algorithm_in(file):
    """Return the code of a file, or that of a page's first algorithm, without the scenario that follows it."""
    text = file.read_text("utf-8")
    if file.suffix != ".md":
        return text
    blocks = re.findall(r"```python\n(.*?)```", text, re.DOTALL)
    return next(block for block in blocks if "def worker" in block).partition("\nscenario")[0]


STARTERS = "gossim/interactive/starters"

PLACEBOS = {
    "readme": Placebo("README.md", "dpsgd"),
    "tutorial": Placebo("docs/tutorials/write_your_own_algorithm.md", "dpsgd"),
    "starter_allreduce": Placebo(f"{STARTERS}/allreduce.txt", "allreduce"),
    "starter_dpsgd": Placebo(f"{STARTERS}/dpsgd.txt", "dpsgd", WORK),  # it overlaps
    "starter_gosgd_push": Placebo(f"{STARTERS}/gosgd_push.txt", "gosgd_push", BYTES),  # it sends in every step
    "starter_gosgd_pull": Placebo(f"{STARTERS}/gosgd_pull.txt", "gosgd_pull", BYTES),
    "copy_dpsgd": Placebo("dpsgd", "dpsgd"),
    "copy_tracking": Placebo("gradient_tracking", "gradient_tracking"),
    "sharpness_off": Placebo("docs/examples/sharpness.py", "dpsgd", fields=(("radius", 0.0),)),
    "served": Placebo("docs/examples/served.py", "downpour"),
    "tracking": Placebo(Tracking, "gradient_tracking"),
    "longer": Placebo(Longer, "dpsgd", RATE),
    "heavy": Placebo(Heavy, "dpsgd", RATE),
    "chatty": Placebo(Chatty, "dpsgd", BYTES),
}

NON_IID = {"problem.data.partition": {"name": "dirichlet", "alpha": 0.1}}
STRAGGLER = {"compute.stragglers": [{"workers": [7], "factor": 2}], "until.time_s": 8}

SITUATIONS = {
    "iid": {},
    "non_iid": NON_IID,
    "straggler": STRAGGLER,
    "non_iid_straggler": NON_IID | STRAGGLER,
    "slow_links": NON_IID | {"network.latency_s": 0.1},
}


def scenario_of(situation, algorithms):
    """Return a ring of eight workers that train on digits, with an arm for each of the named `algorithms`."""
    data = {"name": "digits", "validation": 0.2}
    scenario = {
        "workers": 8,
        "repeats": 5,
        "topology": "ring",
        "until": {"time_s": 6},
        "probe": {"every_s": 100},
        "problem": {"model": {"name": "mlp", "hidden": [32]}, "data": data, "batch_size": 16},
        "optimizer": {"learning_rate": 0.4},
        "compute": {"time_s": 0.1},
        "network": {"latency_s": 0, "bandwidth_bytes_per_s": None},
        "arms": {name: {"algorithm": algorithm} for name, algorithm in algorithms.items()},
    }
    return gossim.load(scenario).override(SITUATIONS[situation])


def final_losses(results):
    """Return the test losses, with a row for each seed and a column for each arm."""
    return results.probes.groupby(["seed", "arm"], observed=True)["test_loss"].last().unstack()


def wins(losses, arm, rival):
    is_lower = losses[arm].mean() < (1 - LEAST_GAIN) * losses[rival].mean()
    return is_lower and ttest_rel(losses[arm], losses[rival]).pvalue < 0.05
