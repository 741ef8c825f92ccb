"""The advice opens with where the time goes and the cheapest remedy, and says where real links would be slower."""

import re

import pytest
import torch

import gossim
from support.advice import keep_candidates
from support.drawing import tables_only

pytestmark = pytest.mark.system

CLUSTER = {"step_time": "400ms", "workers": 4, "latency": "1ms", "bandwidth": "1Gbit/s", "model_size": "100MB"}


@pytest.fixture
def advice(tmp_path_factory):
    def advise(**changes):
        return gossim.advise(**CLUSTER | changes, out=tmp_path_factory.mktemp("advice"), seeds=3, jobs=1, quiet=True)

    return advise


@tables_only()
def test_the_shares_of_time_and_the_gain_of_16_bits_follow_from_the_table(advice, monkeypatch):
    keep_candidates(monkeypatch, "gosgd_push")
    answer = advice()
    ddp = answer.frame().loc["ddp"]
    shares, remedy, *_ = answer.lead()
    computing = 0.4 / ddp["time_s"]
    assert (
        shares
        == f"Under DDP, a worker spends {1 - computing:.0%} of its time communicating and {computing:.0%} computing."
    )
    assert f"16-bit numbers, which is {ddp['time_s'] / ddp['time_16_bit_s']:.3g} times as fast" in remedy
    assert str(answer).startswith(shares)
    assert any("best case" in caveat for caveat in answer.caveats)
    assert not any("TCP window" in caveat for caveat in answer.caveats)


@pytest.mark.slow
def test_a_straggler_shows_as_waiting_and_its_remedy_is_the_recommendation(advice):
    """Three workers wait for two thirds of a step, and the fourth never does."""
    slow = {"compute.stragglers": [{"workers": [3], "factor": 3}]}
    shares, recommendation, *_ = advice(bandwidth="1000Gbit/s", latency="0.001ms", overrides=slow).lead()
    assert "50% waiting for other workers" in shares.replace(" of its time", "")
    assert recommendation.startswith("Use ")


@pytest.mark.slow
def test_a_long_link_gets_a_caveat_unless_it_has_a_window(advice):
    """125 MB/s for 100 ms are 12.5 MB."""
    unlimited = advice(latency="50ms")
    assert any("needs a TCP window of 12.5 MB" in caveat for caveat in unlimited.caveats)
    limited = advice(latency="50ms", overrides={"network.tcp_window_bytes": "1MB"})
    assert not any("TCP window" in caveat for caveat in limited.caveats)
    assert limited.frame()["time_s"]["ddp"] > 2 * unlimited.frame()["time_s"]["ddp"]


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:`torch.jit.*is (deprecated|not supported)")  # torch.distributed.optim uses it
@pytest.mark.parametrize("changes", [{}, {"message_bits": 16, "workers": 8}])
def test_the_named_calls_run_in_pytorch(advice, changes, tmp_path, monkeypatch):
    from torch.distributed.algorithms.ddp_comm_hooks import default_hooks
    from torch.distributed.algorithms.model_averaging.averagers import PeriodicModelAverager
    from torch.distributed.optim import PostLocalSGDOptimizer

    text = str(advice(**changes))
    monkeypatch.setenv("GLOO_SOCKET_IFNAME", "lo")
    torch.distributed.init_process_group("gloo", (tmp_path / "store").as_uri(), rank=0, world_size=1)
    try:
        model = torch.nn.parallel.DistributedDataParallel(torch.nn.Linear(2, 2))
        names = {"model": model, "default_hooks": default_hooks, "PeriodicModelAverager": PeriodicModelAverager}
        (averager,) = set(re.findall(r"`(PeriodicModelAverager.*?)`", text))
        optimizer = PostLocalSGDOptimizer(torch.optim.SGD(model.parameters(), lr=0.1), eval(averager, names))
        (call,) = set(re.findall(r"`((?:with )?model\..*?)`", text))
        exec(f"{call} pass" if call.startswith("with") else call, names)
        before = model.module.bias.clone()
        model(torch.ones(2)).sum().backward()
        optimizer.step()
        assert torch.allclose(model.module.bias, before - 0.1)
    finally:
        torch.distributed.destroy_process_group()


@tables_only()
@pytest.mark.parametrize("slowest_ms", [3, 2000])
def test_pings_that_stall_qualify_the_recommendation(advice, monkeypatch, tmp_path, slowest_ms):
    keep_candidates(monkeypatch, "gosgd_push")
    lines = [f"64 bytes from 192.0.2.7: icmp_seq={n} ttl=60 time={ms} ms" for n, ms in enumerate([2, 2, 2, slowest_ms])]
    (tmp_path / "ping.txt").write_text("\n".join(lines) + "\n")
    answer = advice(latency=str(tmp_path / "ping.txt"))
    for opening in (" ".join(answer.lead()), answer.brief(1000).split("\n\n")[0]):
        assert bool(re.search("may not hold on your link.*replay", opening)) == (slowest_ms == 2000)
    assert "favors all-reduce" not in str(answer)
