"""Algorithms that read values in whole runs: resuming, searches, and the runs that cannot support them."""

import pytest
import torch

import gossim
from support.commands import gossim_command
from support.interrupted import NEVER, Stopped, table_bytes
from support.on_vectors import algorithm_of
from support.runs import tune
from support.scenarios import DIGITS, scenario

pytestmark = pytest.mark.system


def triggered(w):
    sent = w.x
    while True:
        g = yield from w.compute_gradient()
        w.step(g + 0.01 * g.map(torch.randn_like) * g.norm())
        for message in w.receive():
            w.x = (w.x + message.vectors[0]) / 2
        drift = (w.x - sent).norm()
        w.log("drift", drift)
        w.log("never read", g.norm())
        if (yield from w.read(drift)) > 0.15:
            sent = w.x
            w.send((w.index + 1) % w.workers, sent)
        if w.steps % 5 == 0 and (yield from w.read(w.x))[0] > (yield from w.read(w.loss(batch="same"))):
            w.x = 0.9 * w.x


def logging(w):
    while True:
        g = yield from w.compute_gradient()
        w.log("norm", g.norm())
        w.step(g)
        w.x = yield from w.gossip(w.x)


def normalized():
    """Return a model whose gradient under `vmap` is rounded differently in batches of different sizes."""
    return torch.nn.Sequential(
        torch.nn.Flatten(), torch.nn.Linear(64, 12), torch.nn.BatchNorm1d(12), torch.nn.ReLU(), torch.nn.Linear(12, 10)
    )


TRIGGERED = algorithm_of(triggered)
LOGGING = algorithm_of(logging)

CASES = {
    "failures": {
        "faults": [{"name": "churn", "mean_up_s": 1.0, "mean_down_s": 0.2, "parameters": "fetched"}],
        "network": {"latency_s": 0.01, "bandwidth_bytes_per_s": None, "loss": 0.2},
    },
    "equal times": {"compute": {"time_s": 0.1}},
    "float32": {"problem": {"model": {"name": "logistic"}, "data": DIGITS, "batch_size": 8}, "dtype": "float32"},
    "vmap": {
        "problem": {"model": {"name": f"{__name__}:normalized"}, "data": DIGITS, "batch_size": 8},
        "dtype": "float32",
    },
    "large rows": {"problem": {"model": {"name": "mlp", "hidden": [900]}, "data": DIGITS, "batch_size": 8}},
    "only logs": {"algorithm": LOGGING, "until": {"gradient_steps": 600}},
}


@pytest.mark.sample("failures-batched")
@pytest.mark.parametrize("executor", ["batched", "reference"])
@pytest.mark.parametrize("case", CASES)
def test_a_run_resumes_to_the_byte(case, executor, tmp_path, pretend):
    pretend.checkpoints_after(gradients=20)
    described = scenario(**{"algorithm": TRIGGERED, "until": {"gradient_steps": 60}, **CASES[case]})
    whole = gossim.run(described, out=tmp_path / "whole", executor=executor)
    assert whole.logs.value.notna().sum() == len(whole.logs) > 100
    for share in (0.35, 0.7):
        stopped = Stopped(0, share * whole.probes.time_s.max())
        with pytest.raises(KeyboardInterrupt):
            gossim.run(described, out=tmp_path / "cut", executor=executor, progress=stopped, checkpoint_every_s=0.0)
    watching = Stopped(NEVER)
    gossim.run(described, out=tmp_path / "cut", executor=executor, progress=watching)
    assert watching.resumed_after[0][0] > 0.35 * whole.probes.time_s.max()
    assert table_bytes(tmp_path / "cut") == table_bytes(tmp_path / "whole")


@pytest.mark.slow
@pytest.mark.parametrize("case", CASES)
def test_both_executors_agree_in_float64(case):
    described = scenario(**{"algorithm": TRIGGERED, **CASES[case], "dtype": "float64"})
    batched, reference = (gossim.run(described, executor=executor) for executor in ("batched", "reference"))
    assert batched.logs.time_s.equals(reference.logs.time_s)
    assert batched.logs.value.tolist() == pytest.approx(reference.logs.value.tolist(), rel=1e-11)
    assert batched.probes.bytes_sent.equals(reference.probes.bytes_sent)


def test_a_search_gives_each_rate_its_own_decisions():
    described = scenario(algorithm=TRIGGERED, target={"train_loss": 3.0}, until={"time_s": 2.0})
    over = {"optimizer.learning_rate": [0.01, 0.05]}
    full, pruned = (tune(described, over, prune=prune, quiet=True) for prune in (False, True))
    assert full.chosen == pruned.chosen
    alone = gossim.run(described)
    assert full.results.probes.equals(alone.probes)


def test_a_timing_only_run_is_refused_before_anything_is_written(tmp_path):
    with pytest.raises(gossim.InputError, match="arm 'arm': .* reads values .* timing-only run"):
        gossim.run(scenario(algorithm=TRIGGERED), out=tmp_path / "run", gradients=False)
    assert not (tmp_path / "run").exists()


def test_a_real_run_is_refused_before_a_process_starts(tmp_path):
    with pytest.raises(gossim.InputError, match="arm 'arm': .* reads values .* --real"):
        gossim.run(scenario(algorithm=TRIGGERED), out=tmp_path / "run", real=True)
    assert not (tmp_path / "run").exists()


def test_weights_are_refused(tmp_path):
    gossim.run(scenario(algorithm=TRIGGERED, until={"gradient_steps": 4}), out=tmp_path / "run")
    done = gossim_command("weights", tmp_path / "run", "--import")
    assert done.returncode == 2
    assert "reads values" in " ".join(done.stderr.split())


def test_vectors_without_reads_have_the_same_times_without_gradients():
    trained, timed = (gossim.run(scenario(algorithm=LOGGING), gradients=gradients) for gradients in (True, False))
    columns = ["time_s", "gradient_steps", "bytes_sent"]
    assert trained.probes[columns].equals(timed.probes[columns])
    assert timed.logs.value.isna().all()


def test_reading_a_file_is_no_read_of_a_value():
    def worker(w):
        with open(__file__) as file:
            steps = len(file.read(3))
        yield from w.local_steps(steps)
        yield from w.local_steps()

    assert gossim.run(scenario(algorithm=algorithm_of(worker)), gradients=False).probes.gradient_steps.max() == 40


def test_a_read_that_the_search_of_the_code_misses_works_or_names_its_line():
    def worker(w):
        while True:
            g = yield from w.compute_gradient()
            w.log("norm", (yield from getattr(w, "READ".lower())(g.norm())))

    described = scenario(algorithm=algorithm_of(worker), until={"gradient_steps": 8})
    assert gossim.run(described).logs.value.notna().sum() == 8
    with pytest.raises(gossim.RunError, match=r"test_reads\.py, line \d+: this run cannot read values"):
        gossim.run(described, gradients=False)


@pytest.mark.slow
def test_a_run_that_reads_many_vectors_gives_up_checkpoints_and_still_resumes(tmp_path, pretend, caplog):
    def worker(w):
        while True:
            w.step((yield from w.compute_gradient()))
            w.log("first", (yield from w.read(w.x))[0])

    pretend.checkpoints_after(gradients=20)
    problem = {"model": {"name": "mlp", "hidden": [900]}, "data": DIGITS, "batch_size": 8}
    described = scenario(algorithm=algorithm_of(worker), problem=problem, until={"gradient_steps": 120})
    whole = gossim.run(described, out=tmp_path / "whole")
    assert "without further checkpoints" in caplog.text
    stopped = Stopped(0, 0.8 * whole.probes.time_s.max())
    with pytest.raises(KeyboardInterrupt):
        gossim.run(described, out=tmp_path / "cut", progress=stopped, checkpoint_every_s=0.0)
    gossim.run(described, out=tmp_path / "cut")
    assert table_bytes(tmp_path / "cut") == table_bytes(tmp_path / "whole")
