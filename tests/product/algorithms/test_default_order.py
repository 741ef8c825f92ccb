"""`dpsgd` and `gradient_tracking` step before they average, except in plain averaging, which has no step."""

import shutil

import pytest

import gossim
from gossim.algorithms import ALGORITHMS
from support.commands import gossim_command
from support.stored import unpacked

CLUSTER = {
    "workers": 4,
    "topology": "ring",
    "until": {"steps": 6},
    "compute": {"time_s": 1},
    "network": {"latency_s": 0.5, "bandwidth_bytes_per_s": None, "message_bytes": 8},
}
TRAINING = {"problem": {"model": {"name": "quadratic", "dim": 2}}, "optimizer": {"learning_rate": 0.1}}
AVERAGING = {"problem": "average"}
PHASES = {"name": "phases", "phases": [{"algorithm": "dpsgd", "until": {"steps": 2}}, {"algorithm": "dpsgd"}]}


@pytest.mark.parametrize(
    ("sections", "algorithm", "round_s"),
    [
        (TRAINING, "dpsgd", 1.5),
        ({"problem": "none"}, "dpsgd", 1.5),
        (TRAINING, {"name": "dpsgd", "order": "combine_then_adapt"}, 1),
        (AVERAGING, "dpsgd", 1),
        (AVERAGING, ALGORITHMS["dpsgd"](), 1),
        (AVERAGING, PHASES, 1),
        (AVERAGING, {"name": "dpsgd", "order": "adapt_then_combine"}, 1.5),
    ],
)
def test_only_plain_averaging_overlaps_by_default(sections, algorithm, round_s):
    scenario = gossim.load(CLUSTER | sections | {"arms": {"ring": {"algorithm": algorithm}}})
    assert gossim.run(scenario, quiet=True).probes["time_s"].max() == 6 * round_s
    assert gossim.load(scenario.to_data()) == scenario


@pytest.mark.parametrize(("command", "out"), [("run", "order"), ("sweep", "sweep")])
def test_a_stored_run_keeps_its_order_and_a_repetition_names_the_new_one(command, out, folder, caplog):
    shutil.copytree(unpacked("0.24"), ".", dirs_exist_ok=True)
    done = gossim_command(command, f"{out}.yaml", "--out", out, "--no-figures", "--jobs", "1", cwd=folder)
    assert done.returncode == 0
    assert "the default order of dpsgd was combine_then_adapt and is adapt_then_combine" in caplog.text

    manifests = list((folder / out).rglob("manifest.json"))
    assert len(manifests) == (2 if command == "run" else 4)
    for manifest in manifests:
        order = gossim.Results.open(manifest.parent).scenario.arms["dpsgd"].algorithm.order
        assert order == ("combine_then_adapt" if "earlier" in manifest.parts else "adapt_then_combine")


def test_a_successor_of_a_default_directory_names_the_new_order(folder):
    shutil.copytree(unpacked("0.24"), ".", dirs_exist_ok=True)
    shutil.copytree("order", "runs/order")
    printed = " ".join(gossim_command("run", "order.yaml", "--no-figures", "--jobs", "1", cwd=folder).stdout.split())
    assert "order of gradient_tracking was combine_then_adapt and is adapt_then_combine. This run is" in printed
