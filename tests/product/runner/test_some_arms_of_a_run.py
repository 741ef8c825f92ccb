"""`--arms` and `arms=` run some arms with the defaults of all, and a later run of all arms reuses their work."""

from pathlib import Path

import pytest
import yaml

import gossim
from support.commands import gossim_command
from support.interrupted import table_bytes
from support.stored import succeed

pytestmark = pytest.mark.system

# Without `probe`, the default probes depend on all arms.
SCENARIO = {
    "workers": 3,
    "until": {"steps": 8},
    "problem": {"model": {"name": "quadratic", "dim": 2, "gradient_noise": 0.1}},
    "optimizer": {"learning_rate": 0.1},
    "compute": {"time_s": 1},
    "baseline": "exact",
    "arms": {
        "exact": "allreduce",
        "gossip": {"algorithm": "dpsgd", "topology": "ring"},
        "slow": {"algorithm": "gosgd_push", "compute": {"time_s": 7}},
    },
}


@pytest.fixture(autouse=True)
def file(folder):
    Path("s.yaml").write_text(yaml.safe_dump(SCENARIO, sort_keys=False), encoding="utf-8")


def test_an_unknown_name_gets_the_nearest_one(folder):
    done = gossim_command("run", "s.yaml", "--arms", "exact,gosip", cwd=folder)
    assert done.returncode == 2
    assert "there is no arm 'gosip'; did you mean 'gossip'?" in " ".join(done.stderr.split())
    with pytest.raises(gossim.InputError, match="at least one arm"):
        gossim.run(SCENARIO, arms=[])


def test_an_arm_has_the_rows_that_it_has_among_all_arms():
    some = gossim.run(SCENARIO, arms=["gossip"], quiet=True).probes
    whole = gossim.run(SCENARIO, quiet=True).probes.query("arm == 'gossip'").reset_index(drop=True)
    assert some.drop(columns="arm").equals(whole.drop(columns="arm"))


def test_a_selection_without_the_baseline_gives_a_table():
    output = succeed("run s.yaml --arms gossip,slow --jobs 1")
    assert {"gossip", "slow"} <= {line.split()[0] for line in output.splitlines() if line.strip()}
    assert "exact" not in output


@pytest.mark.parametrize("key", ["workers", "arms.gossip.workers", "arms.exact.workers"])
def test_an_arm_keeps_its_variants(key):
    whole = gossim.run(SCENARIO, vary={key: [3, 4]}, gradients=False, quiet=True).scenario.arms
    some = gossim.run(SCENARIO, vary={key: [3, 4]}, arms=["gossip"], gradients=False, quiet=True).scenario.arms
    assert some == {name: arm for name, arm in whole.items() if name.startswith("gossip")}


@pytest.mark.usefixtures("short_searches", "short_samples")
def test_controls_join_the_chosen_arms():
    succeed("run s.yaml --arms gossip --controls --out out --jobs 1")
    arms = gossim.Results.open("out").scenario.arms.keys()
    assert {"gossip", "no_communication"} <= arms
    assert not {"exact", "slow"} & arms


@pytest.mark.sample("-runs/s-3", "--out out-out")
@pytest.mark.parametrize(
    ("options", "directory"), [("", "runs/s-3"), ("--out out", "out"), ("--vary workers=3,4 --out out", "out")]
)
def test_a_run_of_all_arms_reuses_the_runs_of_each(options, directory, computed):
    for arm in ("slow", "exact", "gossip"):
        succeed(f"run s.yaml --arms {arm} {options} --jobs 1")
    tasks = len(computed)
    succeed(f"run s.yaml {options} --jobs 1")
    assert len(computed) == tasks

    succeed(f"run s.yaml {options} --jobs 1 --out fresh")
    assert len(computed) == 2 * tasks
    assert table_bytes(Path(directory)) == table_bytes(Path("fresh"))


def test_force_does_not_discard_the_other_arms(folder):
    gossim.run(SCENARIO, "out", quiet=True, jobs=1)
    before = table_bytes(Path("out"))

    with pytest.raises(gossim.InputError, match="would also discard the results of the other arms"):
        gossim.run(SCENARIO, "out", arms=["gossip"], force=True)
    assert gossim_command("run", "s.yaml", "--arms", "gossip", "--force", "--out", "out", cwd=folder).returncode == 2
    assert table_bytes(Path("out")) == before


def stored_arms():
    return list(gossim.Results.open("out").scenario.arms)


def test_a_directory_keeps_its_other_arms(computed):
    succeed("run s.yaml --arms slow --out out --jobs 1")
    tasks = len(computed)
    succeed("run s.yaml --arms exact --out out --jobs 1")
    assert stored_arms() == ["exact", "slow"]
    assert len(computed) == 2 * tasks

    gossim.run(SCENARIO, "fresh", arms=["exact", "slow"], quiet=True, jobs=1)
    assert table_bytes(Path("out")) == table_bytes(Path("fresh"))


@pytest.mark.parametrize("change", ["arms.slow.optimizer.learning_rate=0.2", "repeats=2"])
def test_an_arm_that_would_need_computing_is_not_kept(change):
    succeed("run s.yaml --arms slow --out out --jobs 1")
    succeed(f"run s.yaml --arms exact --set {change} --out out --jobs 1")
    assert stored_arms() == ["exact"]


def test_force_is_accepted_if_it_discards_no_other_arm():
    for _ in range(2):
        succeed("run s.yaml --arms gossip --force --out out --jobs 1")
        assert stored_arms() == ["gossip"]
