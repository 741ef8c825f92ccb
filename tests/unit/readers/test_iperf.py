"""The rates that are read from the output of iperf3. Each direction and each end has its own rate."""

import json
from itertools import product
from pathlib import Path

import pytest

from gossim import InputError
from gossim.readers.network.link_tests import read_links
from support import logs

CLIENT, SERVER, OTHER = "192.0.2.1", "192.0.2.2", "192.0.2.3"
UP, DOWN = (CLIENT, SERVER), (SERVER, CLIENT)
SENT = {UP: 960, DOWN: 48}
RECEIVED = {UP: 880, DOWN: 40}
MODES = {"normal": [UP], "reverse": [DOWN], "bidir": [UP, DOWN]}


def read(*texts):
    """Return the rate of each link in Mbit/s, and all warnings."""
    files = [f"{number}.txt" for number in range(len(texts))]
    for file, text in zip(files, texts, strict=True):
        Path(file).write_text(text)
    links, accounts = read_links(files, are_latencies=False)
    rates = {ends: rate * 8 / 1e6 for ends, rate in links.values.items()}
    return rates, "\n".join(warning for account in accounts for warning in account.warnings)


def known_rates(host, direction):
    """Return the rates at the sender and at the receiver. The server knows only its own."""
    sent = SENT[direction] if host in (CLIENT, direction[0]) else 0
    received = RECEIVED[direction] if host in (CLIENT, direction[1]) else 0
    return {"sender": sent, "receiver": received}


def as_text(host, mode, streams=1, quoted=""):
    """Return what `host` prints. A client prints the `quoted` output of the server after its first direction."""
    if host == CLIENT:
        lines = [f"Connecting to host {SERVER}, port 5201"]
        connection = f"local {CLIENT} port 4000{{}} connected to {SERVER} port 5201"
    else:
        lines = ["Server listening on 5201", f"Accepted connection from {CLIENT}, port 39999"]
        connection = f"local {SERVER} port 5201 connected to {CLIENT} port 4000{{}}"
    if host == CLIENT and mode == "reverse":
        lines.append(f"Reverse mode, remote host {SERVER} is sending")
    lines += [f"[  {n}] {connection.format(n)}" for n in range(streams * len(MODES[mode]))]
    for number, direction in enumerate(MODES[mode]):
        role = f"[{'TX' if direction[0] == host else 'RX'}-{'C' if host == CLIENT else 'S'}]" if mode == "bidir" else ""
        shares = {f"  {number * streams + n}": streams for n in range(streams)}
        if streams > 1:
            shares["SUM"] = 1
        for (name, share), (side, rate) in product(shares.items(), known_rates(host, direction).items()):
            if rate:
                lines.append(f"[{name}]{role}   0.00-10.00  sec  1.00 GBytes  {rate // share} Mbits/sec     {side}")
        if quoted and number == 0:
            lines += ["", "Server JSON output:" if quoted.startswith("{") else "Server output:", quoted]
    return "\n".join([*lines, "iperf Done." if host == CLIENT else "", ""])


def as_json(host, mode, streams=1, quoted=""):
    ends = [(CLIENT, 40000), (SERVER, 5201)]
    local, remote = ends if host == CLIENT else ends[::-1]
    start = {
        "connected": [
            dict(zip(["local_host", "local_port", "remote_host", "remote_port"], local + remote, strict=True))
        ],
        "connecting_to" if host == CLIENT else "accepted_connection": {},
        "test_start": {"protocol": "TCP", "num_streams": streams, "reverse": int(mode == "reverse")},
    }
    test = {"start": start, "end": {}}
    for direction, suffix in zip(MODES[mode], ["", "_bidir_reverse"], strict=False):
        rates = known_rates(host, direction)
        test["end"][f"sum_sent{suffix}"] = {"bits_per_second": rates["sender"] * 1e6}
        test["end"][f"sum_received{suffix}"] = {"bits_per_second": rates["receiver"] * 1e6}
    if quoted.startswith("{"):
        test["server_output_json"] = json.loads(quoted)
    elif quoted:
        test["server_output_text"] = quoted
    return json.dumps(test, indent="\t")


@pytest.mark.parametrize("mode", MODES)
def test_a_test_counts_once_however_its_two_reports_are_given(folder, mode):
    expected = {direction: RECEIVED[direction] for direction in MODES[mode]}
    for of_client, of_server, streams in product([as_text, as_json], [as_text, as_json], [1, 2]):
        client = of_client(CLIENT, mode, streams)
        server = of_server(SERVER, mode, streams)
        quoting = of_client(CLIENT, mode, streams, quoted=server)
        for texts in [client], [quoting], [quoting * 2], [server, client], [client + server], [quoting, server]:
            rates, warnings = read(*texts)
            assert rates == expected, texts
            assert warnings.count("\n") < len(texts)
            assert "sum of 2 streams" in warnings if streams == 2 else not warnings


@pytest.mark.parametrize(("form", "mode"), list(product([as_text, as_json], MODES)))
def test_a_server_gives_its_own_rate_in_each_direction(folder, form, mode):
    rates, warnings = read(form(SERVER, mode))
    assert rates == {direction: {UP: 880, DOWN: 48}[direction] for direction in MODES[mode]}
    assert ("no rate at the receiver" in warnings) == (DOWN in rates)


def test_older_versions_repeat_the_keys_for_the_second_direction(folder):
    assert read(as_json(CLIENT, "bidir").replace("_bidir_reverse", ""))[0] == RECEIVED


UDP = logs.iperf("1.05 Mbits/sec  0.010 ms  0/906 (0%)", "1.05 Mbits/sec")


@pytest.mark.parametrize(
    ("other", "words"),
    [
        (UDP, "UDP"),
        (logs.iperf_json(1e7, target_bitrate=10**7), "limited by -b"),
        (logs.iperf_json(4e9, num_streams=8), "8 streams"),
        (logs.iperf("0.00 bits/sec"), "rate at the sender"),
    ],
)
def test_only_tests_with_the_same_method_are_repeats(folder, other, words):
    repeats = logs.iperf("500 Mbits/sec") + logs.iperf("600 Mbits/sec")
    for texts in (repeats, other), (other + repeats,):
        rates, warnings = read(*texts)
        assert rates == {UP: 550}
        assert words in warnings
        assert "\n" not in warnings


def test_a_failed_test_is_left_out(folder):
    stopped = json.dumps({"start": {"connected": []}, "end": {}, "error": "interrupt - the server has terminated"})
    assert read(as_json(SERVER, "normal") + stopped) == ({UP: 880}, "")
    refused = json.dumps({"start": {"connected": []}, "end": {}, "error": "unable to connect to server"})
    rates, warnings = read(as_json(CLIENT, "normal") + refused)
    assert rates == {UP: 880}
    assert "unable to connect" in warnings
    with pytest.raises(InputError, match="iperf3 failed: interrupt"):
        read(stopped)


def test_the_total_of_a_test_that_the_other_end_stopped_is_not_used(folder):
    interval = next(line for line in logs.iperf().splitlines(keepends=True) if "0.00-1.00 " in line)
    stopped = logs.iperf("1.5 Gbits/sec").replace(interval, interval * 2)
    with pytest.raises(InputError, match="no finished test"):
        read(stopped)
    assert read(stopped + logs.iperf()) == ({UP: 800}, f"0.txt: the test with {SERVER} did not finish, and is left out")


def test_some_streams_do_not_stand_for_all(folder):
    with pytest.raises(InputError, match="no finished test"):
        read(as_text(CLIENT, "normal", streams=2).partition("receiver")[0] + "receiver")


def test_titles_distinguish_parallel_tests(folder):
    fast = logs.iperf().splitlines()
    slow = logs.iperf("40 Mbits/sec", remote=OTHER).replace("419", "38").splitlines()
    titled = "".join(f"a:  {one}\nb:  {other}\n" for one, other in zip(fast, slow, strict=True))
    assert read(titled) == ({UP: 800, (CLIENT, OTHER): 40}, "")
    rates, _ = read(titled.replace("a:  ", "").replace("b:  ", ""))
    assert [(sender, rate) for (sender, _), rate in rates.items()] == [("", 800), ("", 40)]


def test_an_excerpt_keeps_each_test(folder):
    lines = (logs.iperf("40 Mbits/sec") + as_text(CLIENT, "normal", streams=2).replace("[  0]", "[  5]")).splitlines()
    assert [*read("\n".join(line for line in lines if "receiver" in line))[0].values()] == [40, 880]


def test_a_rate_with_one_digit_is_reported(folder):
    assert "rounded to one digit" in read(logs.iperf("0.01 Gbits/sec"))[1]


@pytest.mark.parametrize("host", [CLIENT, SERVER])
def test_tests_with_several_servers_may_be_parallel(host, folder):
    text = as_text(host, "normal")
    assert "parallel" not in read(text, text)[1]
    assert read(text, text.replace("5201", "5202"), text.replace("5201", "5203"))[1].count("parallel") == 1
