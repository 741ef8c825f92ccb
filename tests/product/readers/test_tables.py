"""Every kind of table gives the same run however it was saved. What is doubtful is said, with its place."""

from __future__ import annotations

import re
import tempfile
from contextlib import chdir
from functools import cache
from pathlib import Path

import pytest

import gossim
from gossim import ScenarioError
from support.files import write_yaml, written
from support.scenarios import BASE, scenario

LINKS = {"latency_s": 0.01, "bandwidth_bytes_per_s": 1e3, "sharing": "fair", "message_bytes": 100}
FILE = {"file": "t.csv"}
KINDS = {
    "empirical": (
        "step,seconds\n0,0.25\n1,0.5\n2,0.05\n",
        {"compute": {"time_s": {"distribution": "empirical", "column": "seconds", **FILE}}},
    ),
    "replay": (
        "rank,seconds\n0,0.25\n1,0.5\n2,0.05\n",
        {"compute": {"time_s": {"replay": "t.csv", "worker": "rank", "column": "seconds", "at_end": "wrap"}}},
    ),
    "outages": (
        "worker,down_s,up_s\n0,0.05,0.25\n1,0.5,\n",
        {"faults": [{"name": "availability", "parameters": "kept", **FILE}]},
    ),
    "trace": (
        "ms_per_sample,upload_bits_per_s,download_bits_per_s\n2.5,8000,8000\n1.5,4000,8000\n4,8000,2000\n",
        {
            "trace": {"samples_per_gradient": 50, **FILE},
            "compute": {"time_s": "trace"},
            "network": LINKS | {"bandwidth_bytes_per_s": "trace"},
        },
    ),
    "over_time": (
        "time_s,latency_ms\n0,2.5\n0.25,50\n",
        {"network": LINKS | {"latency_s": {"replay": "t.csv", "column": "latency_ms"}}},
    ),
    "measured": (
        "workers,size_bytes,seconds\n3,100,0.25\n2,100,0.5\n",
        {"algorithm": {"name": "allreduce", "collective": {"name": "measured", **FILE}}},
    ),
    "matrix": ("0,0.01,0.02\n0.03,0,0.04\n0.05,0.06,0\n", {"network": LINKS | {"latency_s": {"matrix": "t.csv"}}}),
    "edges": ("0,1\n1,2\n", {"topology": {"name": "edge_list", **FILE}}),
}
SAVED = {
    "in_german": lambda text: text.replace(",", ";").replace(".", ","),
    "separator_stated": lambda text: "sep=;\n" + text.replace(",", ";"),
    "unicode_text": lambda text: text.replace(",", "\t").replace("\n", "\r\n").encode("utf-16"),
    "marked_utf8": lambda text: text.encode("utf-8-sig"),
    "titled": lambda text: f"Messung für Köln\n\n{text}\n\n".encode("cp1252"),
    "commented": lambda text: f'# a 19" rack, new\n{text}# end\n',
    "capitals": str.upper,
    "quoted": lambda text: re.sub(r"[^,\n]+", r' "\g<0>"', text),
    "empty_column": lambda text: text.replace("\n", ",\n"),
}


def described(kind, content):
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        Path("t.csv").write_bytes(content if isinstance(content, bytes) else content.encode())
        found = scenario(**{"workers": 3, "problem": None, "network": LINKS, **KINDS[kind][1]})
        return gossim.run(found).timeline.to_csv(), "\n".join(found.warnings)


@cache
def plain(kind):
    return described(kind, KINDS[kind][0])


@pytest.mark.sample("replay", "trace", "measured", "edges")
@pytest.mark.parametrize("kind", KINDS)
def test_a_table_means_the_same_however_it_is_saved(kind):
    for name, saved in SAVED.items():
        assert described(kind, saved(KINDS[kind][0])) == plain(kind), name
    assert described(kind, KINDS[kind][0].replace("5", "7").replace("1,2", "0,2"))[0] != plain(kind)[0]


@pytest.mark.parametrize(("kind", "content", "said"), [
    ("matrix", ",0,1,2\n0,0,0.01,0.02\n1,0.03,0,0.04\n2,0.05,0.06,0\n", ""),
    ("matrix", "0,1,2\n0,0.01,0.02\n0.03,0,0.04\n0.05,0.06,0\n", ""),
    ("matrix", "from/to,EU,NA,AS\nNA,0.01,,0.02\nEU,,0.03,0.04\nAS,0.06,0.05,\n", ""),
    ("matrix", "Latency (ms)\n- 10 20\n30 - 40\n50 60 -\n", "is read as milliseconds"),
    ("matrix", "dst,b,a,c\nsrc,,,\na,10ms,,20ms\nb,,30ms,40ms\nc,60ms,50ms,\nSource: own\n", "is read as milliseconds"),
    ("matrix", ",a,b,c,Mean\na,0,.01,.02,1\nb,.03,0,.04,1\nc,.05,.06,0,1\nMean,1,1,1,1\n",
     "the column 'Mean' is a summary"),
    ("matrix", "# every 100 ms\n0 0,01 0,02\n0,03 0 0,04\n0,05 0,06 0\n", ""),
    ("empirical", "step,seconds\n0,0.25 # cold\n#1,40\n1,0.5\n2,0.05\n", "line 3: rows that begin like this"),
    ("empirical", "host,seconds\n//a,0.25\nb,0.5\nmax,0.05\n", "are read as values, not as comments"),
    ("empirical", "Steps, seconds, run 3\nstep,seconds\n0,0.25\n1,0.5\n2,0.05\nStd Dev,9\n", "the row 'Std Dev'"),
    ("outages", "worker,down,up\n0,50 ms,0.25 s\n1,500 ms,\n", ""),
    ("edges", "#REF!,2\n0,1\n1,2\n", "line 1: is read as a title, not as a link"),
    ("edges", "0 1 {}\n1 2 {}\n", ""),
    ("edges", "% sym unweighted\n0 1\n1 2\n", ""),
    ("edges", ",source,target\n0,0,1\n1,1,2\n", ""),
    ("edges", "Source;Target;Weight\n0;1;2\n1.0;2.0;0\n", "line 2: columns after the two workers are not used"),
    ("outages", "Rank,Down (ms),Up (ms)\n0.0,50,250\n1.0,500,\n", ""),
    ("outages", "worker,down,up\n,ms,ms\n0,50,250\n1,500,\n", ""),
    ("measured", "Operation,Workers,size (kB),time_us\nAll-Reduce,3,0.1,250000\ngather,3,0.1,7\n", "line 3: Operation"),
    ("empirical", "step,seconds\n0,0.25\n1,0.5\n2,0.05\nTotal,0.8\n", "line 5: the row 'Total' is a summary"),
    ("empirical", "step,seconds,val\n0,0.25,\n1,0.5,\n1,,7\n2,0.05,\n", "1 row without a value in seconds"),
    ("empirical", "# seconds\n0,25\n0,5\n0,05\n", ""),
])  # fmt: skip
def test_labels_units_and_sums_are_not_taken_for_values(kind, content, said):
    happened, warnings = described(kind, content)
    assert happened == plain(kind)[0]
    assert said in warnings if said else warnings == plain(kind)[1]


@pytest.mark.parametrize(("kind", "content", "said"), [
    ("matrix", "0,82.3,9\n82.3,0,9\n9,9,0\n", "states no unit, so 82.3 is read as seconds; write `unit: ms`"),
    ("matrix", "RTT in ms\n0,8,9\n8,0,9\n9,9,0\n", "its round-trip times are halved"),
    ("empirical", "seconds\n1\n2.1\n3\n4.2\n5\n", "seconds grows from row to row"),
    ("empirical", "step,seconds\n1,2\n2,1\n3,2\n4,5\n", "line 5: seconds = 5: is the sum of the rows above it"),
    ("empirical", "batch_size,seconds\n32,1\n64,2\n", "batch_size has the values 32, 64"),
    ("empirical", "step,seconds\n0,1\n1,2\n0,1\n", "line 4: step = 0: is in line 2 too"),
    ("empirical", "step;seconds\n0;1,250\n", "line 2: seconds = '1,250' is read as 1.25, not as 1250"),
])  # fmt: skip
def test_doubtful_tables_cause_a_warning(kind, content, said):
    assert said in described(kind, content)[1]


@pytest.mark.parametrize(("kind", "content", "said"), [
    ("outages", "worker,down_s,up_s\n0,1,25,\n", "line 2: .* 1,25 may be the number 1.25, or two cells"),
    ("replay", "rank,seconds\n0,0,0.5\n1,1,0.5\n2,2,0.5\n", "line 2: has 3 cells, but the header has 2"),
    ("empirical", "step;seconds\n0;0,5\n1;1.250\n2;0.5\n", "line 3: seconds = '1.250': may be 1.25 or 1250"),
    ("empirical", "seconds\n1\nseconds\n2\n", "line 3: is the header again"),
    ("empirical", b"PK\x03\x04\x00\x00", "is not a text file, because it has zero bytes; save a workbook as CSV"),
    ("empirical", "seconds\n2\n1\n2\n5\n", "is the sum of the rows above it, and has no step number"),
    ("empirical", "step loss seconds memory\n0      0.5 900\n", "line 2: has 3 cells, but the header has 4"),
    ("empirical", "step,seconds\n0,5 ms\n", "states a unit other than seconds: ms"),
    ("matrix", "src,dst,ms\n0,1,5\n0,2,6\n1,2,7\n", "lists pairs, but must have a row for each sender"),
    ("edges", "1 2\n2 3\n", "are they numbered from 1 here"),
    ("edges", "0 1 2\n1 2\n", "line 1: '0 1 2': may be a link and its weight, or a worker and its neighbours"),
    ("matrix", ",1,2\n1,,3\n2,3,\n", "line 1: may be the labels of 2 workers, or the first of 3 rows"),
])  # fmt: skip
def test_ambiguous_tables_are_rejected(kind, content, said):
    with pytest.raises(ScenarioError, match=said):
        described(kind, content)


@pytest.mark.parametrize(("key", "title", "value", "unit"), [
    ("latency_s", "latency 100 us", 5, "us"),
    ("latency_s", "latency (x10 ms)", 0.5, "ms"),
    ("latency_s", "latency [min]", 0.5, "min"),
    ("latency_s", "latency in hours", 0.5, "h"),
    ("latency_s", "latency [ticks]", 5, "ms"),
    ("bandwidth_bytes_per_s", "in units of 100 Mbit/s", 5, "Mbit/s"),
    ("bandwidth_bytes_per_s", "bandwidth [MB/min]", 5, "MB/s"),
])  # fmt: skip
def test_a_matrix_with_an_unclear_unit_is_rejected_unless_the_scenario_states_it(key, title, value, unit, folder):
    Path("t.csv").write_text(f"{title},a,b\na,0,{value}\nb,{value},0\n")
    with pytest.raises(ScenarioError, match="is not a clear unit"):
        scenario(workers=2, network=LINKS | {key: {"matrix": "t.csv"}})
    scenario(workers=2, network=LINKS | {key: {"matrix": "t.csv", "unit": unit}})


@pytest.mark.parametrize("title", ["latency (median)", "latency (min of 10)", "latency in US", "in us-east", "Unit: s"])
def test_other_words_above_a_matrix_leave_it_in_seconds(title):
    assert described("matrix", f"{title}\n{KINDS['matrix'][0]}") == plain("matrix")


@pytest.mark.parametrize("name", ["t.csv", "~/t.csv"])
def test_a_file_is_found_next_to_its_scenario_and_in_the_home_directory(name, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    data = {**BASE, "workers": 2, "network": LINKS | {"latency_s": {"matrix": name, "unit": "ms"}}}
    written(tmp_path, {"s.yaml": write_yaml(data), "t.csv": "0,80\n90,0\n"})
    assert gossim.load(tmp_path / "s.yaml").arms["arm"].network.latency_s.between(1, 0, seed=0) == 0.09
