"""The compression `low_rank` agrees with PyTorch's PowerSGD hook and with the paper's loop, at the right size."""

import itertools
import math
import sys
from contextlib import ExitStack

import pytest
import torch

import gossim
from gossim.algorithms._low_rank import PowerStepFunction, ProjectionFunction
from gossim.numeric.functions import apply
from gossim.numeric.large_rows import LargeRows
from gossim.numeric.low_rank import _fill_zero_columns
from gossim.testing import check_executors, trajectory
from support import power_sgd
from support.algorithms import ALGORITHMS, can_feed_errors_back
from support.commands import gossim_command
from support.engine import by_the_reference, gradients_of, random_key
from support.interrupted import NEVER, Stopped, table_bytes
from support.ledger import ledger
from support.power_sgd import LEARNING_RATE, MOMENTUM, SHAPES
from support.processes import started
from support.registry import ALGORITHMS as REGISTRY
from support.scenarios import only_arm, scenario
from support.speed import LONGEST_S

M = 3
K = 8
SIZES = [math.prod(shape) for shape in SHAPES]
DIM = sum(SIZES)
MATRICES = [(0, 16, 18), (304, 20, 64)]
"""At rank 2, the last matrix has 100 elements, which is not more than twice the 50 of its factors."""
P_BYTES = 8 * (2 * (16 + 20) + 16 + 20 + 100 + 5)
Q_BYTES = 8 * 2 * (18 + 64)
SAME = {"rtol": 1e-9, "atol": 1e-11}
LOW_RANK = {"compression": {"name": "low_rank", "rank": 2}, "error_feedback": 1.0}
SECTIONS = {
    "workers": M,
    "problem": {
        "model": {"name": "support.power_sgd:network"},
        "data": {"name": "support.power_sgd:data"},
        "batch_size": 8,
    },
    "optimizer": {"learning_rate": LEARNING_RATE},
    "until": {"gradient_steps": (K + 1) * M},
}
MLP = {"model": {"name": "mlp", "hidden": [16]}, "data": {"name": "digits"}, "batch_size": 8}
OUTER = {"learning_rate": 0.7, "momentum": 0.5}


class Observed:
    """A run of the network. `points[m, k]` is where worker m computed its k-th gradient."""

    def __init__(self, algorithm, **sections):
        arm = only_arm(**{**SECTIONS, "algorithm": algorithm, **sections})
        self.problem = gradients_of(arm)
        self.initial = self.problem.initial
        self.points = {}
        self.world, self.stats, self.rows = by_the_reference(arm, problem=self, stepwise=True)

    def gradient(self, x, worker, step):
        self.points[worker, step] = x
        return self.problem.gradient(x, worker, step)

    def checked_gradients(self, step, x):
        """Check that the workers were at `x`, `(M, dim)` or `(dim,)`, and return their gradients there."""
        x = x.expand(M, DIM)
        torch.testing.assert_close(torch.stack([self.points[m, step] for m in range(M)]), x, **SAME)
        return torch.stack([self.problem.gradient(x[m], m, step) for m in range(M)])


def first_q(stream, rank=2, matrices=MATRICES):
    seed = random_key(0, "compression", stream)
    return [_fill_zero_columns(torch.zeros(m, rank, dtype=torch.float64), seed, begin) for begin, _, m in matrices]


def power_sgd_round(vectors, qs):
    """Algorithm 1 of arXiv:1905.13727. Returns the decompressed mean, each worker's own part of it, and the new Q."""
    own = vectors.clone()
    mean = vectors.mean(dim=0)
    new_qs = []
    for (begin, n, m), q in zip(MATRICES, qs, strict=True):
        place = slice(begin, begin + n * m)
        matrices = vectors[:, place].view(-1, n, m)
        p = torch.linalg.qr((matrices @ q).mean(dim=0)).Q
        own_qs = matrices.mT @ p
        new_qs.append(own_qs.mean(dim=0))
        mean[place] = (p @ new_qs[-1].T).flatten()
        own[:, place] = (p @ own_qs.mT).flatten(1)
    return mean, own, new_qs


@pytest.mark.sample("0.0")
@pytest.mark.parametrize("feedback", [1.0, 0.0, 0.7])
def test_allreduce_is_the_papers_loop(feedback):
    run = Observed({"name": "allreduce", **LOW_RANK, "error_feedback": feedback})
    x = run.initial()
    errors = torch.zeros(M, DIM, dtype=x.dtype)
    qs = first_q(M)
    for step in range(K):
        vectors = run.checked_gradients(step, x) + feedback * errors
        mean, own, qs = power_sgd_round(vectors, qs)
        errors = vectors - own
        x = x - LEARNING_RATE * mean


def test_a_late_worker_keeps_its_error():
    """In each round, exactly one choice of the late worker explains the next parameters."""
    run = Observed({"name": "allreduce", **LOW_RANK, "backup": 1})
    x = run.initial()
    errors = torch.zeros(M, DIM, dtype=x.dtype)
    qs = first_q(M)
    chosen = set()
    for step in range(K):
        vectors = run.checked_gradients(step, x) + errors
        rounds = {pair: power_sgd_round(vectors[list(pair)], qs) for pair in itertools.combinations(range(M), 2)}
        reached = run.points[0, step + 1]
        (pair,) = [pair for pair in rounds if torch.allclose(x - LEARNING_RATE * rounds[pair][0], reached, **SAME)]
        mean, own, qs = rounds[pair]
        errors[list(pair)] = vectors[list(pair)] - own
        x = x - LEARNING_RATE * mean
        chosen.add(pair)
    assert len(chosen) > 1


@pytest.mark.sample("diloco")
@pytest.mark.parametrize("name", ["local_sgd", "diloco"])
def test_local_steps_average_low_rank_updates(name):
    outer = OUTER if name == "diloco" else {"learning_rate": 1.0, "momentum": 0.0}
    run = Observed({**LOW_RANK, "name": name, "period": 2} | ({"outer": outer} if name == "diloco" else {}))
    x = shared = run.initial()
    errors = torch.zeros(M, DIM, dtype=x.dtype)
    velocity = torch.zeros_like(x)
    qs = first_q(M)
    for step in range(K):
        x = x - LEARNING_RATE * run.checked_gradients(step, x)
        if step % 2:
            vectors = shared - x + errors
            mean, own, qs = power_sgd_round(vectors, qs)
            errors = vectors - own
            velocity = outer["momentum"] * velocity + mean
            x = shared = shared - outer["learning_rate"] * velocity


def test_eager_sgd_without_stragglers_is_allreduce():
    eager, plain = (
        Observed({**LOW_RANK, "name": name}, compute={"time_s": 0.1}) for name in ("eager_sgd", "allreduce")
    )
    torch.testing.assert_close(eager.points[0, K], plain.points[0, K], **SAME)
    assert eager.stats[-2].bytes_sent == plain.stats[-2].bytes_sent > 0


def test_choco_sends_each_workers_own_approximation():
    algorithm = {"name": "choco", "compression": LOW_RANK["compression"], "consensus_step": 0.3}
    run = Observed(algorithm, topology="ring")
    x = run.initial().expand(M, DIM)
    public = torch.zeros_like(x)
    qs = [first_q(m) for m in range(M)]
    for step in range(K):
        x = x - LEARNING_RATE * run.checked_gradients(step, x)
        for m in range(M):
            sent, _, qs[m] = power_sgd_round((x - public)[m : m + 1], qs[m])
            public[m] += sent
        x = x + 0.3 * (public.mean(dim=0) - public)
    assert run.stats[-1].bytes_sent == run.stats[-1].messages_sent * (P_BYTES + Q_BYTES) > 0


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="the loopback interface is called lo only on Linux")
def test_allreduce_is_pytorchs_hook(tmp_path):
    """Gram-Schmidt up to rank 2, and QR above. The last matrix is compressed only at rank 1."""
    steps = 20
    compressed = {1: [*MATRICES, (1604, 5, 20)], 2: MATRICES, 4: MATRICES, 5: MATRICES[1:]}
    sections = {
        "workers": 2,
        "optimizer": {"learning_rate": LEARNING_RATE, "momentum": MOMENTUM},
        "until": {"gradient_steps": 2 * steps},
    }
    runs = {
        rank: Observed({"name": "allreduce", **LOW_RANK, "compression": {"name": "low_rank", "rank": rank}}, **sections)
        for rank in compressed
    }
    problem = runs[1].problem
    given = {
        "start": problem.initial(),
        "batches": [[tuple(problem.minibatch(m, step)[:2]) for step in range(steps)] for m in range(2)],
        "first_q": {rank: {len(q): q for q in first_q(2, rank, compressed[rank])} for rank in compressed},
    }
    torch.save(given, tmp_path / "given.pt")
    with ExitStack() as stack:
        commands = [[sys.executable, "-P", power_sgd.__file__, tmp_path, str(m)] for m in range(2)]
        for process in [stack.enter_context(started(command)) for command in commands]:
            _, errors = process.communicate(timeout=LONGEST_S)
            assert process.returncode == 0, errors
    for rank, (points, elements) in torch.load(tmp_path / "0.pt").items():
        ours = torch.stack([runs[rank].points[0, step] for step in range(steps)])
        torch.testing.assert_close(ours, points, **SAME)
        assert runs[rank].stats[-1].bytes_sent == steps * 2 * 8 * elements


@pytest.mark.sample("ring", "without a barrier")
@pytest.mark.parametrize("case", ["ring", "messages", "without a barrier", "half precision"])
def test_a_round_takes_two_ring_allreduces(case):
    """Each takes 2(p − 1)(a + nb/p) seconds, and sends 2(p − 1)n bytes in 2p(p − 1) messages."""
    options = {"messages": {"events": True}, "without a barrier": {"events": True, "barrier": False}}.get(case, {})
    network = {"latency_s": 0.01, "bandwidth_bytes_per_s": 1e5, "sharing": "none"}
    size_bytes = P_BYTES + Q_BYTES
    if case == "half precision":
        network["message_bytes"] = 2 * DIM
        size_bytes //= 4
    algorithm = {"name": "allreduce", "collective": {"name": "ring", **options}, **LOW_RANK}
    arm = only_arm(**SECTIONS, algorithm=algorithm, network=network, compute={"time_s": 0.1})
    last = ledger(arm, 0, False, 50)[1][-1]
    assert last.time_s == pytest.approx((K + 1) * (0.1 + 2 * (M - 1) * (2 * 0.01 + size_bytes / M / 1e5)))
    assert last.bytes_sent == pytest.approx((K + 1) * 2 * (M - 1) * size_bytes)
    assert last.messages_sent == (K + 1) * 2 * 2 * M * (M - 1)


CHURN = [{"name": "churn", "mean_up_s": 0.7, "mean_down_s": 0.2, "parameters": "fetched"}]
CASES = {name: ({**ALGORITHMS[name], **LOW_RANK}, {}) for name, cls in REGISTRY.items() if can_feed_errors_back(cls)}
CASES["decoupled_diloco"][0].update(fragments=1, error_feedback=0.0)
CASES |= {
    "faults": ({"name": "allreduce", "timeout_s": 0.05, **LOW_RANK}, {"faults": CHURN}),
    "server faults": ({"name": "downpour", "timeout_s": 0.3, **LOW_RANK}, {"faults": CHURN}),
    "median": ({"name": "allreduce", "aggregate": "median", **LOW_RANK}, {}),
    "clients": ({"name": "local_sgd", "period": 2, "clients_per_round": 2, **LOW_RANK}, {}),
    "tree": ({"name": "allreduce", "collective": "tree", **LOW_RANK}, {}),
    "overlap": ({"name": "diloco", "period": 3, "overlap_steps": 1, "outer": OUTER, **LOW_RANK}, {}),
}


@pytest.mark.sample("faults")
@pytest.mark.parametrize("case", CASES)
def test_executors_and_clock_agree(case):
    algorithm, sections = CASES[case]
    arm = only_arm(algorithm=algorithm, problem=MLP, **sections)
    check_executors(arm)
    assert ledger(arm, 0, True, 50) == ledger(arm, 0, False, 50)
    torch.testing.assert_close(trajectory(arm, LargeRows)[2], trajectory(arm)[2], **SAME)


def test_a_restart_restores_the_factors_and_the_errors():
    sections = {"problem": MLP, "algorithm": {"name": "allreduce", **LOW_RANK}, "compute": {"time_s": 0.1}}
    crash = {"name": "crash", "workers": [1], "back_after_s": 0.1, "parameters": "kept"}
    crashes = [{**crash, "at_s": at_s} for at_s in (0.35, 2.3)]
    restart = {"checkpoint_every_s": 0.7, "load_s": 0.1}
    _, plain_stats, plain = trajectory(only_arm(**sections))
    _, stats, restarted = trajectory(only_arm(**sections, faults=crashes, restart=restart))
    assert stats[-1].time_s > max(2.3, plain_stats[-1].time_s)
    torch.testing.assert_close(restarted[-1], plain[-1], **SAME)


@pytest.mark.slow
def test_resumed_runs_and_lanes_have_the_same_bytes(tmp_path, pretend):
    algorithm = {"name": "allreduce", "backup": 1, **LOW_RANK}
    arms = {str(rate): {"algorithm": algorithm, "optimizer": {"learning_rate": rate}} for rate in (0.05, 0.1)}
    described = scenario(problem=MLP, arms=arms, until={"gradient_steps": 100}, dtype="float32")
    pretend.limits(steps_to_share=0)
    gossim.run(described, tmp_path / "lanes", jobs=1)
    pretend.limits(steps_to_share=NEVER)
    pretend.checkpoints_after(gradients=20)
    with pytest.raises(KeyboardInterrupt):
        gossim.run(described, tmp_path / "cut", progress=Stopped(0, 3.0), checkpoint_every_s=0.0)
    progress = Stopped(10)
    gossim.run(described, tmp_path / "cut", progress=progress)
    assert progress.resumed_after
    assert table_bytes(tmp_path / "cut") == table_bytes(tmp_path / "lanes")


@pytest.mark.parametrize("true_rank", [0, 1, 3])
def test_a_matrix_of_low_rank_is_exact_and_leaves_no_rounding_noise_in_the_factors(true_rank):
    generator = torch.Generator().manual_seed(0)
    v = (torch.randn(20, true_rank, generator=generator) @ torch.randn(true_rank, 30, generator=generator)).view(1, -1)
    factors = torch.zeros_like(v)
    for _ in range(2):
        factors = apply([PowerStepFunction(((0, 20, 30),), 3, 7)], v, factors)
        torch.testing.assert_close(apply([ProjectionFunction(((0, 20, 30),), 3)], v, factors), v, atol=1e-4, rtol=0)
        assert factors[0, :60].view(20, 3).any(dim=0).sum() == true_rank


def test_what_cannot_work_is_refused_before_the_run(tmp_path):
    algorithm = {"name": "allreduce", **LOW_RANK}
    network = {"latency_s": 0, "bandwidth_bytes_per_s": None, "message_bytes": 1000}
    with pytest.raises(gossim.InputError, match=r"shapes of the model's tensors.*--no-gradients"):
        gossim.run(scenario(algorithm=algorithm, problem=None, optimizer=None, network=network), tmp_path / "out")
    with pytest.raises(gossim.ScenarioError, match="a fragment may end within a matrix"):
        scenario(algorithm={"name": "diloco", "period": 4, "fragments": 2, "outer": OUTER, **LOW_RANK})
    with pytest.raises(gossim.ScenarioError, match="must be quantize"):
        scenario(algorithm={"name": "dpsgd", "compression": LOW_RANK["compression"]})
    assert not (tmp_path / "out").exists()


@pytest.mark.skipif(sys.platform != "linux", reason="real runs need Linux")
def test_a_real_run_refuses_to_sum_factors(tmp_path):
    (tmp_path / "s.yaml").write_text(scenario(algorithm={"name": "allreduce", **LOW_RANK}).to_yaml())
    done = gossim_command("run", tmp_path / "s.yaml", "--real", "--out", tmp_path / "out")
    assert done.returncode == 2
    assert "low_rank" in done.stderr
    assert not (tmp_path / "out").exists()


@pytest.mark.parametrize(
    ("sections", "warning"),
    [
        ({}, "compresses nothing"),
        (
            {"problem": MLP, "network": {"latency_s": 0, "bandwidth_bytes_per_s": None, "message_bytes": 10**8}},
            f"by {1210 / (2 * (16 + 64) + 16 + 2 * (10 + 16) + 10):.3g}, the ratio for the simulated model of 1,210",
        ),
    ],
)
def test_a_size_that_may_surprise_is_reported(sections, warning, caplog):
    gossim.run(scenario(algorithm={"name": "allreduce", **LOW_RANK}, until={"gradient_steps": 4}, **sections))
    assert warning in caplog.text
