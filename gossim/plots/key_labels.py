"""Describe a dotted scenario key in words, as the label of an axis."""

from __future__ import annotations

import re

from ..scenario.arm import Arm

DESCRIBED = {
    r"compute\.stragglers\.0\.factor": "slowdown of the straggler [×]",
    r"compute\.time_s": "time per gradient [s]",
    r"compute\.time_s\.scale": "scale of the time per gradient [s]",
    r"compute\.time_s\.s": "shape s of the time per gradient",
    r"network\.loss": "probability that a message is lost",
    r"problem\.data\.partition\.alpha": "Dirichlet concentration of the partition",
    r"until\.time_s": "length of the run [s]",
    r"probe\.every_s": "time between probes [s]",
}
"""The labels of keys whose last parts do not explain them, by regular expression."""

UNITS = {"_bytes_per_s": "bytes/s", "_s_per_byte": "s/byte", "_per_s": "1/s", "_bytes": "bytes", "_s": "s"}
"""The unit that each suffix of a key stands for. The first that matches counts."""

IMPLIED_SECTIONS = ("algorithm", "network", "optimizer", "problem")
"""The sections whose keys are clear without the section's name."""


def key_label(key: str) -> str:
    """Return the unescaped label of a key.

    Examples:
        >>> key_label("network.latency_s")
        'latency [s]'
        >>> key_label("arms.gossip.algorithm.push_probability")
        'push probability, in gossip'
    """
    if of_arm := re.fullmatch(rf"arms\.(.+?)\.((?:{'|'.join(Arm.model_fields)})(?:\..*)?)", key):
        return f"{key_label(of_arm[2])}, in {of_arm[1]}"
    for pattern, label in DESCRIBED.items():
        if re.fullmatch(pattern, key):
            return label
    parent, _, name = key.rpartition(".")
    if parent and name == "name":
        return key_label(parent)
    if parent and name.isdigit():
        return f"{key_label(parent)}, entry {name}"
    outer, _, inner = parent.rpartition(".")
    if inner.isdigit():
        return f"{_in_words(outer.rpartition('.')[2])}, entry {inner}: {_in_words(name)}"
    if parent and inner not in IMPLIED_SECTIONS:
        return f"{_in_words(inner)}: {_in_words(name)}"
    return _in_words(name)


def _in_words(name: str) -> str:
    for suffix, unit in UNITS.items():
        if name.endswith(suffix):
            return f"{name.removesuffix(suffix).replace('_', ' ')} [{unit}]"
    return name.replace("_", " ")
