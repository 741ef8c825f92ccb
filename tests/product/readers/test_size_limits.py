"""A file beyond a limit is rejected before it is loaded."""

from __future__ import annotations

import io
import os
import tracemalloc
import zipfile
from pathlib import Path

import numpy as np
import pytest
import scipy.sparse

import gossim
from gossim import InputError
from support.averaging import averaging
from support.scenarios import scenario

USES = {
    "weights": lambda file: {"topology": {"name": "mixing_matrix", "file": file}},
    "links": lambda file: {"topology": {"name": "edge_list", "file": file}},
    "values": lambda file: averaging({"file": file}),
    "latencies": lambda file: {"network": {"latency_s": {"matrix": file}, "bandwidth_bytes_per_s": None}},
    "outages": lambda file: {"faults": [{"name": "availability", "parameters": "kept", "file": file}]},
}


def header(*shape):
    """Return the header of an array of this shape, without its numbers."""
    stream = io.BytesIO()
    np.lib.format.write_array_header_1_0(stream, {"descr": "<f8", "fortran_order": False, "shape": shape})
    return stream.getvalue()


def archive(*members):
    stream = io.BytesIO()
    with zipfile.ZipFile(stream, "w") as opened:
        for member in members:
            opened.writestr(f"{member}.npy", header(10_000, 10_000))
    return stream.getvalue()


def sparse(rows):
    stream = io.BytesIO()
    scipy.sparse.save_npz(stream, scipy.sparse.coo_array(([1.0], ([0], [0])), shape=(rows, rows)))
    return stream.getvalue()


def rejection(use, file):
    """Return the error for a file, after checking that it took little memory."""
    tracemalloc.start()
    try:
        with pytest.raises(InputError, match=f"{file}: .*the limit for") as caught:
            scenario(**USES[use](file))
        assert tracemalloc.get_traced_memory()[1] < 10**8
    finally:
        tracemalloc.stop()
    return str(caught.value)


MARKET = b"%%MatrixMarket matrix "
FILES = {
    "dense.npy": ("weights", header(20_000, 20_000), "has 400,000,000 numbers"),
    "values.npy": ("values", header(10**12), "has 1,000,000,000,000 numbers"),
    "several.npz": ("weights", archive("a", "b"), "has 200,000,000 numbers"),
    "full.npz": ("weights", archive("format", "shape", "data"), "has 300,000,000 numbers"),
    "wide.npz": ("weights", sparse(10**11), "has 100,000,000,000 rows"),
    "sequence.npy": ("weights", header(100_001, 1, 1) + bytes(8 * 100_001), "has 100,001 matrices"),
    "wide.mtx": ("weights", MARKET + b"coordinate real general\n9000000000 9000000000 1\n1 1 1\n", "rows"),
    "full.mtx": ("weights", MARKET + b"coordinate real general\n99999 99999 9000000000\n1 1 1\n", "weights"),
    "dense.mtx": ("weights", MARKET + b"array real general\n30000 30000\n1\n", "has 900,000,000 stored weights"),
    "deep.gml": ("links", b"graph [ " + b"a [ " * 5000, "100 levels of nesting"),
    "deep.graphml": ("links", b"<graphml>" + b"<graph><node>" * 5000, "100 levels of nesting"),
}


@pytest.mark.parametrize("name", FILES)
def test_what_a_file_states_is_checked_first(folder, name):
    use, content, said = FILES[name]
    Path(name).write_bytes(content)
    assert said in rejection(use, name)


@pytest.mark.parametrize(("use", "name"), [*((use, "t.csv") for use in USES), ("links", "g.gml"), ("links", "g.xml")])
def test_the_size_of_a_text_file_is_checked_first(folder, use, name):
    Path(name).touch()
    os.truncate(name, 3 * 10**9)  # takes no space on disk
    assert "has 3,000,000,000 bytes" in rejection(use, name)


@pytest.mark.parametrize(
    ("use", "separator", "hint"),
    [
        ("weights", ",", "scipy.sparse.save_npz"),
        ("latencies", ";", "regions"),
        pytest.param("values", "\n", "numpy.save", marks=pytest.mark.slow),
        pytest.param("links", " ", "sparse mixing matrix", marks=pytest.mark.slow),
    ],
)
def test_cells_are_counted_before_they_are_split(folder, use, separator, hint):
    Path("t.csv").write_text((separator.join("1" * 3200) + "\n") * 3200)
    said = rejection(use, "t.csv")
    assert "10,000,000 cells" in said
    assert hint in said
    with pytest.raises(InputError, match="10,000,000 cells"):
        gossim.advise(step_time=1, model_size=1, latency="t.csv", bandwidth=1, dry_run=True, quiet=True)
