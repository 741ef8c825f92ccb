"""In rounds of gossip, a timeout gives up only on a message that was lost, or that will never be sent."""

from __future__ import annotations

import pytest
from pandas.testing import assert_frame_equal

import gossim

pytestmark = pytest.mark.usefixtures("sparse_distances")

CLUSTER = {
    "workers": 4,
    "until": {"time_s": 10},
    "problem": {"model": {"name": "quadratic", "dim": 4, "optimum": {"distribution": "norm"}}},
    "optimizer": {"learning_rate": 0.05},
    "compute": {"time_s": 0.1},
    "topology": {"name": "ring", "mixing": "lazy"},
    "probe": {"every_s": 1},
}
ERRATIC = {
    "latency_s": 0.01,
    "jitter_s": {"distribution": "lognorm", "s": 2, "scale": 0.02},
    "bandwidth_bytes_per_s": 2000,
    "sharing": "fifo",
}
IN_ROUNDS = [
    {"name": "choco", "consensus_step": 0.5, "compression": {"name": "top_k", "fraction": 0.5}},
    *({"name": name} for name in ("d2", "decentlam", "dpsgd", "el_oracle", "exact_diffusion", "extra", "gossipgrad")),
    *({"name": name} for name in ("gradient_tracking", "hop", "osgp", "qg_dsgdm", "relay_sgd", "sgp")),
    {"name": "osgp", "outstanding": "many"},
    {"name": "shatter", "degree": 2},
]
NO_EFFECT = "timeout_s = 0.05: has no effect in the simulation"


def scenario_of(algorithm, **sections):
    return CLUSTER | {"network": ERRATIC, "arms": {"arm": {"algorithm": algorithm}}} | sections


def run(algorithm, **sections):
    return gossim.run(scenario_of(algorithm, **sections), quiet=True, jobs=1)


@pytest.mark.parametrize("algorithm", IN_ROUNDS, ids=lambda algorithm: algorithm["name"])
def test_a_timeout_changes_nothing_if_nothing_is_lost(algorithm):
    plain = run(algorithm)
    timed = run(algorithm | {"timeout_s": 0.05})
    assert plain.timeline.query("activity == 'waiting'").eval("end_s - start_s").max() > 0.05
    for table in ("probes", "workers", "exchanges", "timeline"):
        assert_frame_equal(getattr(timed, table), getattr(plain, table), check_exact=True)
    assert NO_EFFECT in " ".join(timed.scenario.warnings)


class Skipping(gossim.Algorithm):
    """Worker 0 sends nothing in the second round, and does not wait in it."""

    timeout_s: float

    def worker(self, w):
        while True:
            yield from w.local_steps(1)
            if (w.index, w.round) != (0, 1):
                w.tell(w.x)
                yield from w.gather(w.neighbours(), self.timeout_s)
            w.round += 1


@pytest.mark.parametrize(
    ("algorithm", "sections"),
    [
        ({"name": "gossip_pga", "period": 3}, {}),
        ({"name": "slowmo", "period": 3}, {}),
        ({"name": f"{__name__}:Skipping"}, {}),
        ({"name": "dpsgd"}, {"network": ERRATIC | {"loss": 0.1}}),
        ({"name": "dpsgd"}, {"faults": [{"name": "crash", "workers": [0], "at_s": 1}]}),
    ],
    ids=["gossip_pga", "slowmo", "custom", "loss", "crash"],
)
def test_a_timeout_that_may_act_gets_no_warning(algorithm, sections):
    scenario = gossim.load(scenario_of(algorithm | {"timeout_s": 0.05}, **sections))
    assert NO_EFFECT not in " ".join(scenario.warnings)


@pytest.mark.parametrize("timeout_s", [0, 0.3])
@pytest.mark.parametrize("loss", [None, 1e-12])
def test_a_message_that_is_never_sent_costs_one_timeout_on_every_network(timeout_s, loss):
    """Worker 1 waits from 0.25 s. The other message arrives at 0.3 s."""
    results = run({"name": f"{__name__}:Skipping", "timeout_s": timeout_s}, network={"latency_s": 0.05, "loss": loss})
    starts_s = sorted(results.timeline.query("worker == 1 and activity == 'computing'")["start_s"])
    assert starts_s[:3] == pytest.approx([0, 0.15, max(0.3, 0.25 + timeout_s)])


def test_a_message_of_a_failed_sender_is_awaited_while_it_is_on_its_way():
    crash = {"name": "crash", "workers": [0], "at_s": 0.5}
    results = run({"name": "sgp", "timeout_s": 0.1}, network={"latency_s": 1}, faults=[crash])
    assert results.exchanges.query("sender == 0")["merged"].tolist() == [1, 1]
    assert (results.probes["alpha_sum"] + results.probes["alpha_lost"]).tolist() == pytest.approx([1] * 11)


class OldCopy(gossim.Algorithm):
    def worker(self, w):
        while True:
            yield from w.local_steps(1)
            w.x = yield from w.gossip(w.x, skip_after_s=None)


def test_an_unknown_argument_is_named_with_its_line_and_its_replacement():
    error = r"test_timeouts.py, line \d+: `w.gossip` has no argument `skip_after_s`; write `timeout_s`$"
    with pytest.raises(gossim.RunError, match=error):
        run({"name": f"{__name__}:OldCopy"})
