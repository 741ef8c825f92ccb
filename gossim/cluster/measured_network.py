"""The `network` section for files of measurements: those of `gossim.measure`, nccl-tests, ping and iperf3."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ..base.errors import InputError
from ..base.formatting import join_truncated
from ..readers.formats import Content, contents_of
from ..readers.hints import HintStyle
from ..readers.network.link_tests import read_links
from ..readers.network.message_times import MeasuredCase, read_measurements
from ..readers.read_report import ReadReport
from .calibration import Fit, fit, through_largest
from .collectives.standard import Collective

LINK_TESTS = {Content.PING, Content.IPERF}


class MeasuredNetwork(NamedTuple):
    """The `fitted` parameters, the measured `times` to which they were fitted, and how the files were read."""

    fitted: Fit
    times: dict[MeasuredCase, float]
    accounts: list[ReadReport]


def measured_network(
    files: Sequence[str], collective: Collective, workers: int | None, format_hint: HintStyle
) -> MeasuredNetwork:
    """Fit the cost model to times of messages, or take it from the slowest tests of ping and iperf3.

    Args:
        files: Either files with times of messages and all-reduces, or the output of both ping and iperf3.
        collective: The collective whose times were measured.
        workers: The number of ranks, for output of nccl-tests that does not list them.
        format_hint: How hints are written.

    Raises:
        InputError: If a file is invalid, or the files do not determine both the latency and the bandwidth.
    """
    contents = {file: contents_of(file) for file in files}
    names = join_truncated(files)
    if not any(kinds & LINK_TESTS for kinds in contents.values()):
        times, reports = read_measurements(files, workers, format_hint)
        fitted = fit(times, collective, names)
        if all(Content.NCCL in kinds for kinds in contents.values()):
            fitted = through_largest(fitted, times, collective)
        return MeasuredNetwork(fitted, times, reports)

    if other := next((file for file, kinds in contents.items() if not kinds & LINK_TESTS), None):
        raise InputError(f"{other}: cannot be combined with the output of ping or iperf3; give one or the other")

    values: list[float] = []
    reports = []
    for content, quantity in ((Content.PING, "latency"), (Content.IPERF, "bandwidth")):
        own = [file for file, kinds in contents.items() if content in kinds]
        if not own:
            raise InputError(f"{names}: does not give the {quantity}; add a file with the output of {content}")
        links, read = read_links(own, content is Content.PING)
        if links.differ:
            slowest = links.readable(links.slowest)
            fastest = links.readable(links.fastest)
            read[0].warn(f"the slowest link, with {slowest}, is used for all; the fastest has {fastest}")
        values = [*values, links.slowest]
        reports = reports + read
    return MeasuredNetwork(Fit(values[0], None, 1 / values[1], None), {}, reports)
