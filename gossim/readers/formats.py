"""Recognition of a file of measurements by its content."""

from __future__ import annotations

import re
from contextlib import suppress
from enum import StrEnum

from ..base.files.guards import require_regular_file
from ..base.limits import LOG_BYTES, LOG_LINES
from .from_file import within_memory
from .network.ping import MARKERS as PING_MARKERS
from .step_logs.text_logs import preset_of
from .text.cells import decode_file, require_file_size

CHUNK_BYTES = 2**22


class Content(StrEnum):
    """A kind of measurements in a file, named after the program that prints it."""

    PING = "ping"
    IPERF = "iperf3"
    NCCL = "nccl-tests"
    MEASURE = "gossim.measure"
    PROFILE = "torch.profiler"


MARKERS = {
    Content.PROFILE: ['"traceEvents"'],
    Content.PING: PING_MARKERS,
    Content.IPERF: [r"bits/sec\b", r"Bytes/sec\b", '"bits_per_second"', "iperf3: ", r'"version":\s*"iperf'],
    Content.NCCL: [r"algbw\s+busbw"],
    Content.MEASURE: ["point_to_point", r"(?i)\A.{0,500}(operation\W.{0,500}size|size.{0,500}\Woperation)"],
}
"""The patterns of which one occurs in each content. Each begins with fixed text, which makes a search fast."""


@within_memory
def contents_of(file: str) -> set[Content]:
    """Return the kinds of measurements in a file, or none for a log of step times or a matrix. Raises InputError."""
    if file.endswith(".json.gz") or _begins_like_a_profile(file):
        return {Content.PROFILE}

    require_log_size(file)
    text = decode_file(file)
    contents = {content for content, markers in MARKERS.items() if any(re.search(marker, text) for marker in markers)}
    if Content.PROFILE in contents:
        return {Content.PROFILE}
    if contents and preset_of(text):  # a job may test its network before it trains
        return set()
    return contents


def _begins_like_a_profile(file: str) -> bool:
    """Return whether a file is a trace, without reading all of it. Traces have their own, higher limit on size."""
    require_regular_file(file)
    with suppress(OSError, ValueError), open(file, "rb") as stream:
        return b'"traceEvents"' in stream.read(CHUNK_BYTES)
    return False


def require_log_size(file: str) -> None:
    """Raise InputError if a file has too many bytes or lines. Errors of the system are left to the file's reader."""
    require_file_size(file, LOG_BYTES)
    lines = 0
    with suppress(OSError, ValueError), open(file, "rb") as stream:
        while chunk := stream.read(CHUNK_BYTES):
            lines += chunk.count(b"\n")
            lines += chunk.count(b"\r") - chunk.count(b"\r\n") - chunk.count(b"\r\0\n")  # of progress bars
    LOG_LINES.require(lines, file)
