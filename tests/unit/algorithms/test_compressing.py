"""Compressed gradients and changes agree with the published rule in NumPy, and have the right size."""

from __future__ import annotations

import math
from typing import Any

import numpy as np
import pytest
import torch

from gossim import ScenarioError
from gossim.algorithms._compression import QuantizeFunction
from gossim.testing import check_executors
from support.algorithms import ALGORITHMS, STREAMING, can_compress, can_feed_errors_back
from support.engine import applied, random_stream
from support.ledger import ledger
from support.published import BRIEF, ETA, K, M, Memory, Run, largest
from support.registry import ALGORITHMS as REGISTRY
from support.scenarios import only_arm, world_of
from support.several import DIM

TOP = {"name": "top_k", "fraction": 0.4}
KINDS: list[Any] = [TOP, {"name": "random_k", "fraction": 0.4}, "sign", {"name": "quantize", "bits": 4}]
COMPRESSING = sorted(name for name, cls in REGISTRY.items() if can_feed_errors_back(cls))
WAYS = {**{name: ALGORITHMS[name] for name in COMPRESSING}, "streaming diloco": STREAMING}
"""All that compress, and DiLoCo in fragments. Of `decoupled_diloco`, the parameters have fragments anyway."""


def test_only_five_algorithms_have_no_compression() -> None:
    without = [name for name, cls in REGISTRY.items() if not can_compress(cls)]
    assert without == ["event_triggered", "hub", "scaffold", "sgd", "timed_local_sgd"]


@pytest.mark.sample("diloco")
@pytest.mark.parametrize("name", WAYS)
def test_executors_and_clock_agree(name: str) -> None:
    for feedback, kind in zip((0.0, 1.0, 0.9, 0.5), KINDS, strict=True):
        error_feedback = 0.0 if name == "decoupled_diloco" else feedback
        arm = only_arm(algorithm={**WAYS[name], "compression": kind, "error_feedback": error_feedback})
        check_executors(arm)
        assert ledger(arm, 0, True, 50) == ledger(arm, 0, False, 50)


@pytest.mark.sample("allreduce", "eager_sgd", "rennala", "ssp")
@pytest.mark.parametrize("name", COMPRESSING)
def test_without_compression_nothing_changes(name: str) -> None:
    plain, none = (
        ledger(only_arm(algorithm={**ALGORITHMS[name], **more}), 0, True, 50) for more in ({}, {"compression": "none"})
    )
    assert plain == none


@pytest.mark.parametrize("feedback", [0.0, 1.0, 0.7])
def test_allreduce_with_error_feedback_is_the_published_rule(feedback: float) -> None:
    """Karimireddy et al. 2019 (β = 1): e ← βe + g; x ← x − η mean Q(e); e ← e − Q(e)."""
    run = Run({"name": "allreduce", "compression": TOP, "error_feedback": feedback})
    x, memory = run.start, np.zeros((M, DIM))
    for k in range(K):
        memory = feedback * memory + run.checked_gradients(k, x)
        sent = largest(memory, 0.4)
        memory = memory - sent
        x = x - ETA * sent.mean(axis=0)


@pytest.mark.parametrize("kind", [TOP, "sign"])
def test_local_sgd_adds_the_mean_of_compressed_changes(kind: Any) -> None:
    """Basu et al. 2019, arXiv:1906.02367, from memory: e ← e + x_m − x, send Q(e), e ← e − Q(e), x ← x + mean Q(e)."""
    period = 4
    run = Run({"name": "local_sgd", "period": period, "compression": kind, "error_feedback": 1.0})
    x, last, memory = run.start, run.start, np.zeros((M, DIM))
    for k in range(K):
        x = x - ETA * run.checked_gradients(k, x)
        if (k + 1) % period == 0:
            memory = memory + x - last
            sent = largest(memory, 0.4) if kind == TOP else np.sign(memory) * abs(memory).mean(axis=1, keepdims=True)
            memory = memory - sent
            x = last = last + sent.mean(axis=0)


@pytest.mark.parametrize(("fragments", "late", "mix"), [(1, 0, 0.0), (2, 0, 0.0), (2, 1, 0.5), (4, 0, 0.25)])
def test_sparse_loco_is_diloco_with_top_k_and_error_feedback(fragments: int, late: int, mix: float) -> None:
    """arXiv:2508.15706: e ← βe + (θ − θ_m), of which the largest are sent and the rest is kept; in fragments, each of
    them by itself, `late` steps before it is used."""
    rate, mu, period, feedback = 0.7, 0.5, 4, 0.95
    outer = {"learning_rate": rate, "momentum": mu, "nesterov": True}
    streaming = {"fragments": fragments, "overlap_steps": late, "mix": mix}
    sparse = {"compression": TOP, "error_feedback": feedback}
    run = Run({"name": "diloco", "period": period, "outer": outer, **streaming, **sparse})
    theta, velocity, memory, x = run.start[0].copy(), np.zeros(DIM), np.zeros((M, DIM)), run.start
    delta = np.zeros(DIM)
    for k in range(1, K + 1):
        x = x - ETA * run.checked_gradients(k - 1, x)
        for p in range(fragments):
            part, due = slice(DIM * p // fragments, DIM * (p + 1) // fragments), (p + 1) * period // fragments
            if k % period == due % period:
                memory[:, part] = feedback * memory[:, part] + theta[part] - x[:, part]
                sent = largest(memory[:, part], 0.4)
                memory[:, part] -= sent
                delta[part] = sent.mean(axis=0)
            if k > late and (k - late) % period == due % period:
                velocity[part] = mu * velocity[part] + delta[part]
                theta[part] -= rate * (delta[part] + mu * velocity[part])
                x[:, part] = (1 - mix) * theta[part] + mix * x[:, part]


def rows_of(bits: int, count: int, v: np.ndarray, chunk: int = 512) -> np.ndarray:
    functions = [QuantizeFunction(bits, chunk, 3, step) for step in range(count)]
    return applied(functions, torch.tensor(np.tile(v, (count, 1)))).numpy()


@pytest.mark.sample("5")
@pytest.mark.parametrize("bits", [2, 5])
def test_quantization_is_unbiased(bits: int) -> None:
    """Each is m/s · (⌊·⌋ or ⌈·⌉), and the mean is v within five standard errors."""
    v, levels, count = np.random.default_rng(2).standard_normal(12), 2 ** (bits - 1) - 1, 4000
    drawn = rows_of(bits, count, v)
    size = abs(v).max()
    whole = drawn / size * levels
    np.testing.assert_allclose(whole, np.round(whole), atol=1e-9)
    assert (abs(drawn - v) <= size / levels * (1 + 1e-9)).all()
    assert (abs(drawn.mean(axis=0) - v) <= 5 * drawn.std(axis=0) / math.sqrt(count) + 1e-12).all()


def test_a_chunk_may_be_longer_than_the_vector() -> None:
    v = np.random.default_rng(2).standard_normal(12)
    np.testing.assert_array_equal(rows_of(3, 2, v, chunk=10**15), rows_of(3, 2, v, chunk=12))


def test_each_chunk_has_its_own_scale() -> None:
    v = np.array([1e3, -5e2, 1e-3, 1e-3, 0.0, 0.0, 7.0])
    drawn = rows_of(2, 50, v, chunk=2)
    assert set(np.unique(abs(drawn[:, 1]))) == {0.0, 1e3}
    np.testing.assert_array_equal(drawn[:, [2, 3, 4, 5, 6]], np.tile(v[2:], (50, 1)))


SIZES = {"top_k": 80 * 8, "random_k": 80 * 4, "sign": 200 // 8 + 4, "quantize": 200 * 4 // 8 + 4 * 4}
"""Of 200 numbers of 4 bytes."""


def sent(name: str, seconds: float, **keys: Any) -> int:
    """Bytes after that time, of 8 workers with a gradient of 200 numbers of 4 bytes every 0.1 s."""
    arm = only_arm(
        algorithm={**ALGORITHMS[name], **keys}, workers=8, compute={"time_s": 0.1}, network=BRIEF,
        until={"time_s": seconds}, dtype="float32",
    )  # fmt: skip
    world = world_of(arm)
    list(world.event_loop(100, 10**9))
    return world.network.bytes_sent


@pytest.mark.parametrize(
    "kind", [TOP, {"name": "random_k", "fraction": 0.4}, "sign", {"name": "quantize", "bits": 4, "chunk": 50}]
)
def test_compressed_messages_have_the_stated_size(kind: Any) -> None:
    """To a server compressed, and back whole; in an average from each to all the others, p(p − 1) vectors."""
    size = SIZES[kind if isinstance(kind, str) else kind["name"]]
    for name, times, more in (
        ("downpour", 5, {}),
        ("ssp", 5, {}),
        ("ringmaster", 5, {"delay_bound": 100}),
        ("rennala", 5, {"batch_gradients": 8, "stop": False}),
        ("fedbuff", 2, {}),
        ("async_local_sgd", 2, {}),
    ):
        assert sent(name, 0.55, compression=kind, **more) == times * 8 * (800 + size), name
    for name, rounds in (("allreduce", 5), ("eager_sgd", 5), ("diloco", 1), ("local_sgd", 1)):
        assert sent(name, 0.55, compression=kind) == rounds * 8 * 7 * size


@pytest.mark.parametrize(
    ("kind", "size"),
    [
        (TOP, 3 * 27 * 8),
        ({"name": "random_k", "fraction": 0.4}, 3 * 27 * 4),
        ("sign", 3 * 13),  # 66 or 67 bits and a mean
        ({"name": "quantize", "bits": 4, "chunk": 50}, 41 + 42 + 42),  # each in two chunks
    ],
)
def test_compressed_fragments_have_the_stated_size(kind: Any, size: int) -> None:
    """Of 200 numbers, three fragments have 66, 67 and 67. A server sends them back whole."""
    parts = {"period": 3, "fragments": 3, "compression": kind}
    assert sent("diloco", 0.35, **parts, error_feedback=1.0) == 8 * 7 * size
    assert sent("decoupled_diloco", 0.35, **parts, quorum=8) == 8 * (size + 800)


def test_all_gather_of_compressed_vectors_takes_the_expected_time() -> None:
    """p − 1 rounds of a tenth of 1,000 numbers, whose places count as much: 7 · (0.01 + 800/10⁴) s, formula or not."""
    for events in (False, True):
        ring = {"name": "ring", "events": events}
        network = {"latency_s": 0.01, "bandwidth_bytes_per_s": 1e4, "sharing": "fair"}
        top = {"name": "top_k", "fraction": 0.1}
        arm = only_arm(
            algorithm={"name": "allreduce", "collective": ring, "compression": top}, workers=8, network=network,
            compute={"time_s": 1.0}, until={"gradient_steps": 8}, dtype="float32",
        )  # fmt: skip
        world = world_of(arm, message_bytes=4000)
        list(world.event_loop(100, 10**9))
        assert world.clock.now_s == pytest.approx(1 + 7 * (0.01 + 0.08))


@pytest.mark.parametrize(
    ("algorithm", "more", "rule"),
    [
        ({"name": "allreduce", "collective": "tree"}, {}, "needs collective: ring"),
        ({"name": "allreduce", "buckets": 2}, {}, "buckets = 2: cannot be combined with compression"),
        ({**ALGORITHMS["diloco"], "buckets": 2}, {}, "buckets = 2: cannot be combined with compression"),
        ({"name": "eager_sgd", "collective": "ring_events"}, {}, "needs collective: ring"),
        ({**ALGORITHMS["diloco"], "timeout_s": 1.0}, {}, "a mean that every worker must receive"),
        ({**ALGORITHMS["local_sgd"], "timeout_s": 1.0}, {}, "a mean that every worker must receive"),
        ({"name": "sgd"}, {}, "compression"),
        ({"name": "downpour", "compression": "none", "error_feedback": 1.0}, {}, "needs a compression"),
        ({"name": "downpour", "error_feedback": 1.5}, {}, "error_feedback = 1.5"),
        ({**ALGORITHMS["decoupled_diloco"], "error_feedback": 0.5}, {}, "error_feedback = 0.5: must be 0, because"),
        ({"name": "downpour", "compression": {"name": "quantize", "bits": 1}}, {}, "bits = 1: must be an integer"),
    ],
)
def test_incompatible_compression_is_rejected(algorithm: dict[str, Any], more: dict[str, Any], rule: str) -> None:
    with pytest.raises(ScenarioError, match=rule):
        only_arm(algorithm={"compression": TOP, **algorithm}, **more)


def test_a_gradient_that_is_too_late_leaves_the_memory_as_it_was() -> None:
    """The last of five is dropped in each round. What it owed before is sent later."""
    run = Run({"name": "allreduce", "backup": 1, "compression": TOP, "error_feedback": 1.0})
    seconds = np.array([random_stream(7, "compute", m).standard_normal(K) for m in range(M)])
    x, memory = run.start, Memory(True, DIM)
    for k in range(K):
        late, gradients = int(np.argmax(seconds[:, k])), run.checked_gradients(k, x)
        sent = [memory.sent(m, gradients[m], counts=m != late) for m in range(M)]
        x = x - ETA * np.mean([vector for m, vector in enumerate(sent) if m != late], axis=0)
