"""Samples in the formats of training frameworks, trackers and network tests."""

from __future__ import annotations

import json
from datetime import datetime, timedelta

START = datetime(2026, 3, 1, 23, 59, 30)


def megatron(times_ms, interval=10, prefix=""):
    lines = ["> initializing torch distributed ...", "training ..."]
    for row, time_ms in enumerate(times_ms, 1):
        lines.append(
            f"{prefix} [2026-03-01 10:00:00] iteration {row * interval:8d}/{5000:8d} | consumed samples: "
            f"{row * 640:12d} | elapsed time per iteration (ms): {time_ms:.1f} | learning rate: 1.500000E-04 | "
            "global batch size:    64 | lm loss: 7.123456E+00 | number of nan iterations:   0 |"
        )
    return "\n".join([*lines, " validation loss at iteration 50 | lm loss value: 7.0E+00 |", ""])


def torchtitan(step_s, steps=(1, 10, 20, 30, 40), rank=0):
    def line(seconds, text):
        instant = (START + timedelta(seconds=seconds)).isoformat(" ", "milliseconds").replace(".", ",")
        return f"[rank{rank}]:[titan] {instant} - root - INFO - {text}\n"

    numbers = "\x1b[32mloss:  8.1234  \x1b[33mmemory:  1.50GiB(1.90%)  \x1b[34mtps: 12,345"
    lines = [line(step * step_s, f"\x1b[31mstep: {step:2}  {numbers}\x1b[39m") for step in steps]
    validation = line(steps[-1] * step_s + 60, f"\x1b[33mvalidate step: {steps[-1] + 1:2}  {numbers}")
    return "".join([line(-90, "Training starts at step 1"), *lines, validation])


def tensorboard(step_s, steps, value):
    rows = (f"{1772400000.125 + step * step_s},{step},{value}\n" for step in steps)
    return "Wall time,Step,Value\n" + "".join(rows)


def wandb_chart(axis, runs):
    """Return the export of a chart. `runs` maps column names such as `run - metric` to values; "" is no value."""
    ((name, steps),) = axis.items()
    columns = {name: steps} | {key + end: values for key, values in runs.items() for end in ("", "__MIN", "__MAX")}
    rows = [list(columns), *zip(*columns.values(), strict=True)]
    return "".join(",".join(f'"{cell}"' for cell in row) + "\n" for row in rows)


def ping(*times_ms, target="192.0.2.2", source=None):
    origin, mean = f"from {source} : " if source else "", sum(times_ms) / len(times_ms)
    replies = (f"64 bytes from {target}: icmp_seq={n} ttl=64 time={time} ms\n" for n, time in enumerate(times_ms, 1))
    return (
        f"PING {target} ({target}) {origin}56(84) bytes of data.\n{''.join(replies)}\n"
        f"--- {target} ping statistics ---\n"
        f"{len(times_ms)} packets transmitted, {len(times_ms)} received, 0% packet loss, time 2003ms\n"
        f"rtt min/avg/max/mdev = {min(times_ms):.3f}/{mean:.3f}/{max(times_ms):.3f}/0.100 ms\n"
    )


def iperf(received="800 Mbits/sec", sent="820 Mbits/sec", local="192.0.2.1", remote="192.0.2.2"):
    return (
        f"Connecting to host {remote}, port 5201\n"
        f"[  5] local {local} port 44224 connected to {remote} port 5201\n"
        "[ ID] Interval           Transfer     Bitrate         Retr  Cwnd\n"
        "[  5]   0.00-1.00   sec  50.0 MBytes   419 Mbits/sec    0   1.12 MBytes\n"
        "- - - - - - - - - - - - - - - - - - - - - - - - -\n"
        "[ ID] Interval           Transfer     Bitrate         Retr\n"
        f"[  5]   0.00-10.00  sec   978 MBytes   {sent}    3             sender\n"
        f"[  5]   0.00-10.04  sec   957 MBytes   {received}                  receiver\n\niperf Done.\n"
    )


def iperf_json(bits_per_s, **settings):
    start = {
        "connected": [{"socket": 5, "local_host": "192.0.2.1", "remote_host": "192.0.2.2"}],
        "version": "iperf 3.12",
        "test_start": {"protocol": "TCP", "num_streams": 1, "reverse": 0} | settings,
    }
    end = {"sum_sent": {"bits_per_second": 1.1 * bits_per_s}, "sum_received": {"bits_per_second": bits_per_s}}
    return json.dumps({"start": start, "intervals": [], "end": end}, indent="\t")


def nccl_tests(hosts="abcd", latency_s=5e-6, bytes_per_s=1e10, share=2, is_old=False, listed=True):
    """Return the output for a ring with one rank per letter of `hosts`. An all-reduce has `share` 2, a gather 1.

    The links give the in-place times. The out-of-place times, which come first in a row, are 25% longer.
    """
    ranks, root, group = len(hosts), "" if is_old else "      -1", "" if is_old else "Group  0 "
    columns = f"     time   algbw   busbw  {'error' if is_old else '#wrong'}" * 2
    lines = ["# nThread 1 nGpus 1 minBytes 8 maxBytes 1073741824 step: 8(factor) warmup iters: 5 iters: 20", "#"]
    lines += [
        f"#  Rank {n:2} {group}Pid {n:6} on {host:>10} device  0 [0x1b] GPU" for n, host in enumerate(hosts) if listed
    ]
    lines += [f"#       size         count      type   redop{'' if is_old else '    root'}{columns}"]
    lines += ["#        (B)    (elements)" + "     (us)  (GB/s)  (GB/s)" * 2]
    for size in (8**power for power in range(1, 11)):
        in_place_s = share * (ranks - 1) * (latency_s + size / ranks / bytes_per_s)
        cells = ""
        for seconds in (1.25 * in_place_s, in_place_s):
            rate = size / seconds / 1e9
            bus, wrong = rate * share * (ranks - 1) / ranks, "0e+00" if is_old else "0"
            cells += f"  {seconds * 1e6:7.1f}  {rate:6.2f}  {bus:6.2f}  {wrong:>6}"
        lines.append(f"{size:12}  {size // 4:12}     float     sum{root}{cells}")
    return "\n".join([*lines, "# Out of bounds values : 0 OK", "# Avg bus bandwidth    : 3.7", ""])
