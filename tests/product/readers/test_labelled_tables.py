"""The labels of values, matrices and graphs are obeyed, or the conflict is named."""

from __future__ import annotations

from pathlib import Path

import networkx as nx
import numpy as np
import pandas as pd
import pytest

import gossim
from gossim import InputError
from support.averaging import averaging
from support.scenarios import scenario

PATH = np.array([[2, 1, 0], [1, 1, 1], [0, 1, 2]]) / 3
"""The Metropolis-Hastings weights of the path 0 - 1 - 2."""

GRAPHML = '<graph edgedefault="undirected"><edge source="0" target="1"/><edge source="1" target="2"/></graph>'
GML = "graph [ node [ id 0 ] node [ id 1 ] node [ id 2 ] edge [ source 0 target 1 weight 0.5 ] {} ]"


def with_file(name, text, **keys):
    """Return a scenario of three workers with a file of values (v), weights (w), latencies (l), or links (g)."""
    Path(name).write_text(text)
    sections = {
        "v": averaging({"file": name, **keys}),
        "w": {"topology": {"name": "mixing_matrix", "file": name, **keys}},
        "l": {"network": {"latency_s": {"matrix": name, "unit": "s"}, "bandwidth_bytes_per_s": None}},
        "g": {"topology": {"name": "edge_list", "file": name, **keys}},
    }
    return scenario(workers=3, algorithm={"name": "dpsgd"}, **sections[name[0]])


def mixing(described):
    return described.topology.build(3, 0).mixing().toarray()


@pytest.mark.parametrize(("text", "keys", "said"), [
    ("Level by site\n\nsite,level\na,7\nb,8\nc,9\nTotal,24\n", {}, "the row 'Total' is a summary"),
    ("Rank;Level\n3;9,0\n1;7,0\n2;8,0\n", {"column": "level"}, "in ascending order of their labels, from 1"),
    ("# worker level\n2 9\n0 7\n1 8\n", {}, "in ascending order"),
    (",,,\n,worker,level,\n,,ms,\n,1,8,\n,0,7,\n,2,9,\n", {}, "in ascending order"),
    ("worker,level\n-,-\n2,9\n0,7\n1,8\n", {}, "in ascending order"),
    (",2,0,1\n0,9,7,8\n", {}, "the first column is read as the names"),
    ("7,a\n8,b\n9,c\n", {}, "column 2 holds text, and is skipped"),
    ("site,level,remark\na,7,\nb,8,2 days old\nc,9,n/a\n", {}, "column 3 holds text, and is skipped"),
    ("node,level\n1,7\n1,8\n0,9\n", {}, "its labels repeat"),
    ("site,level\n2,7\n0,8\n1,9\n", {"column": "level"}, "if it numbers the workers, name it `worker`"),
    ("level\n7 # cold\n#5\n8\n9\n", {}, "line 3: rows that begin like this are read as comments"),
])  # fmt: skip
def test_values_follow_the_rules_of_all_tables(folder, text, keys, said):
    described = with_file("v.csv", text, **keys)
    assert described.problem.model.values.read().content.tolist() == [7, 8, 9]
    assert said in str(described.warnings)


@pytest.mark.parametrize(("header", "is_ambiguous"), [("", True), ("x,y\n", False)])
def test_pairs_of_integers_that_may_have_decimal_commas_get_a_note(folder, header, is_ambiguous):
    described = with_file("v.csv", f"{header}20,5\n21,25\n19,75\n")
    assert described.problem.model.values.read().content.tolist() == [[20, 5], [21, 25], [19, 75]]
    assert ("20,5 is read as two cells" in str(described.warnings)) == is_ambiguous


@pytest.mark.parametrize(("text", "said"), [
    ("7.o\n8\n9\n", "line 1 ('7.o')"),
    ("a,x\nb,8\nc,9\n", "line 1 ('a,x')"),
    ("level\n7\n\n9\n", "line 3 ('')"),
    ("7,a\nx,b\n9,c\n", "line 2, column 1: 'x'"),
    ("7,1 kg\n8,2 kg\n9,3 kg\n", "line 1, column 2: '1 kg'"),
])  # fmt: skip
def test_a_bad_cell_among_values_is_named(folder, text, said):
    with pytest.raises(InputError) as raised:
        with_file("v.csv", text)
    assert said in str(raised.value)


def test_a_labelled_hessian_keeps_its_rows_and_columns_together(folder):
    hessian = pd.DataFrame([[1.0, 2], [2, 5]]).iloc[::-1, ::-1]
    hessian.to_csv("h.csv")
    from_file = scenario(problem={"model": {"name": "quadratic", "hessian": {"file": "h.csv"}}})
    assert from_file.problem.model.hessian.read().content.tolist() == [[1, 2], [2, 5]]
    assert scenario(problem={"model": {"name": "quadratic", "hessian": hessian}}).problem.model.hessian == (
        (1, 2),
        (2, 5),
    )


def test_the_labels_of_a_series_survive_an_override():
    changed = scenario(**averaging([1, 2, 3])).override({"problem.model.values": pd.Series([9, 7, 8], [2, 0, 1])})
    assert changed.override({"seed": 1}).problem.model.values == (7, 8, 9)


@pytest.mark.parametrize(("name", "text", "said"), [
    ("w.csv", '"1","0","2"\n"1",1/3,1/3,1/3\n"0",1/3,2/3,0\n"2",1/3,0,2/3\n', "in ascending order"),
    ("w.csv", "to,b,a,c\nfrom,,,\na,1/3,2/3,0\nb,1/3,1/3,1/3\nc,1/3,0,2/3\n", ""),
    ("w.csv", ",a,b,c,Sum\na,2/3,1/3,0,1\nb,1/3,1/3,1/3,1\nc,0,1/3,2/3,1\n", "the column 'Sum' is a summary"),
    ("g.txt", "u v {}\nv w {}\n", "in the order 'u', 'v', 'w'"),
    ("g.csv", "one,other\nelm,oak\noak,yew\n", "line 1: is read as a title, not as a link"),
    ("g.txt", "192.168.100.200 192.168.100.201\n192.168.100.201 10.0.0.1\n", "in the order '192.168.100.200'"),
    ("g.txt", "0 1\n1 1\n1 2\n", "line 2: links worker 1 to itself, and is ignored"),
    ("g.txt", "# Directed graph\n0 1\n1 2\n", "says that it is directed, but each link is used in both directions"),
    ("g.txt", "% asym unweighted\n0 1\n1 2\n", "says that it is directed"),
    ("g.csv", "Source,Target,Type\n0,1,Directed\n1,2,Directed\n", "says that it is directed"),
    ("g.txt", "# Directed graph\n0 1\n1 0\n1 2\n2 1\n", ""),
    ("g.csv", ",0,1\n0,0,1\n1,1,2\n", ""),
    ("g.graphml", f'<?xml version="1.0"?>\n<graphml version="1">{GRAPHML}</graphml>', ""),
])  # fmt: skip
def test_a_path_is_read_however_it_is_labelled(folder, name, text, said):
    described = with_file(name, text)
    assert mixing(described) == pytest.approx(PATH)
    assert said in str(described.warnings) if said else not described.warnings


def test_a_directed_table_is_read_by_the_names_of_its_columns(folder):
    Path("g.csv").write_text("# Undirected graph\ndst_host,src_host\n1,0\n2,1\n0,2\n")
    described = scenario(workers=3, topology={"name": "edge_list", "file": "g.csv", "directed": True})
    assert list(described.topology.build(3, 0).neighbours(0)) == [1]
    assert "says that it is undirected" in str(described.warnings)


@pytest.mark.parametrize(("written", "weight"), [("1e-05", 1e-5), ("25E-2", 0.25), ("+2.e-1", 0.2), (".5e-1", 0.05)])
def test_a_number_in_gml_is_read_whole(folder, written, weight):
    link = f'edge [ source 1 target 2 label "1e5 [" weight {written} ] # 5ms\n'
    assert mixing(with_file("g.gml", GML.format(link), weighted=True))[1, 2] == weight


@pytest.mark.parametrize(("name", "text", "said"), [
    ("v.csv", "#DIV/0!\n7\n8\n9\n", "line 1, column 1: '#DIV/0!': must be a finite number"),
    ("v.csv", "level\n7,5\n8,5\n9,5\n", "line 2: 7,5 may be one number or two cells"),
    ("v.csv", "site,level\na,\nb,8\nc,9\n", "line 2: 'a': must have a number in each column"),
    ("v.csv", "site,level\na,7\nsite,level\nb,8\n", "line 3: is the header again"),
    ("w.csv", "#REF!,0.3,0.1\n0.3,0.5,0.2\n0.1,0.2,0.7\n", "line 1, column 1: '#REF!': must be a number"),
    ("w.csv", ",0.3,0.1\n0.3,0.5,0.2\n0.1,0.2,0.7\n", "line 1, column 1: '': must be a number"),
    ("w.csv", ",b,c,d\na,1,0,0\nb,0,1,0\nc,0,0,1\n", "must have the same labels, each once, but have a, b, c and b,"),
    ("l.csv", ",b,c,d\na,0,1,1\nb,1,0,1\nc,1,1,0\n", "must have the same labels, each once"),
    ("w.csv", "source,target,weight\n0,1,0.5\n1,2,0.5\n2,0,0.5\n", "lists pairs"),
    ("l.csv", "day,src_host,dst_host,min,avg\n1,a,b,1,2\n1,a,c,1,2\n1,b,c,1,2\n", "lists pairs"),
    ("l.csv", "from,to,min,avg\n0,1,1,2\n0,2,1,2\n1,2,1,2\n2,0,1,2\n", "lists pairs"),
    ("g.csv", "0,1,1\n1,0,1\n1,1,0\n", "looks like a matrix"),
    ("g.csv", "0,5,7\n5,0,2\n7,2,0\n", "looks like a matrix"),
    ("g.csv", "0.5,0.5,0\n0.5,0,0.5\n0,0.5,0.5\n", "looks like a matrix"),
    ("g.csv", ",0,1,2\n0,0,1,1\n1,1,0,1\n2,1,1,0\n", "looks like a matrix"),
    ("g.csv", ",a,b,c\na,0,1,1\nb,1,0,1\nc,1,1,0\n", "looks like a matrix"),
    ("g.csv", "a,0,1,1\nb,1,0,1\nc,1,1,0\n", "looks like a matrix"),
    ("g.txt", "New York Boston\nBoston Albany\n", "line 1: .* write one link in each line"),
    ("g.txt", "0 -> 1\n1 -> 2\n", "line 1: '0 -> 1': must be the numbers or the names of two workers"),
    ("g.gml", GML.format("edge [ source 1 target 2 weight 1D-05 ]"), "line 1: '1D-05': must be a number"),
    ("g.graphml", f"<graphml>{GRAPHML}{GRAPHML}</graphml>", "must have one <graph> .* but has 2"),
])  # fmt: skip
def test_the_cause_is_named(folder, name, text, said):
    with pytest.raises(InputError, match=said):
        with_file(name, text)


def test_a_failed_number_on_the_diagonal_of_latencies_is_no_corner_of_labels(folder):
    latency = with_file("l.csv", "NaN,5,2\n5,0,3\n2,3,0\n").network.latency_s
    assert latency.between(0, 1, seed=0) == 5


@pytest.mark.parametrize("edges", [1 - np.eye(3), pd.DataFrame(1 - np.eye(3), list("abc"), list("abc"))])
def test_an_adjacency_matrix_from_python_is_no_edge_list(edges):
    with pytest.raises(InputError, match="looks like a matrix"):
        scenario(workers=3, topology={"name": "edge_list", "edges": edges})


def test_objects_that_number_the_same_names_differently_cause_a_warning(caplog):
    values = pd.Series([7.0, 8.0, 9.0], ["elm", "oak", "yew"])
    scenario(**averaging(values), workers=3, topology=nx.path_graph(["elm", "oak", "yew"]))
    assert "matched by position" not in caplog.text
    scenario(**averaging(values), workers=3, topology=nx.path_graph(["oak", "elm", "yew"]))
    assert "the label 'elm' is worker 0 in problem.model.values, but worker 1 in topology" in caplog.text
    scenario(workers=3, topology=nx.path_graph(["node1", "node0", "node2"]))
    assert "not by the numbers in their names" in caplog.text


def test_advise_reads_a_frame_of_latencies():
    frame = pd.DataFrame(1 - np.eye(3)).rename_axis("ms") * 7
    understood = str(gossim.advise(step_time=1, model_size="1MB", latency=frame, bandwidth="1Gbit/s", dry_run=True))
    assert "workers: 3" in understood
    assert "latency: 7 ms" in understood
    assert "packed:" not in understood


def test_files_that_number_the_same_names_differently_cause_a_warning(folder):
    def warnings(sites):
        Path("v.csv").write_text("".join(f"{site},1\n" for site in sites))
        sections = {"topology": {"name": "edge_list", "file": "g.txt"}, **averaging({"file": "v.csv"})}
        network = {"latency_s": {"matrix": "l.csv"}, "bandwidth_bytes_per_s": None}
        return str(scenario(workers=3, algorithm={"name": "dpsgd"}, network=network, **sections).warnings)

    Path("g.txt").write_text("elm oak\noak yew\n")
    Path("l.csv").write_text("ms,Elm,Oak,Yew\nElm,0,1,1\nOak,1,0,1\nYew,1,1,0\n")
    assert "matched by position" not in warnings(["elm", "oak", "yew"])
    conflicts = warnings(["oak", "elm", "yew"])
    assert "'oak' is worker 0 in v.csv, but worker 1 in g.txt" in conflicts
    assert "'oak' is worker 0 in v.csv, but worker 1 in l.csv" in conflicts


def test_the_labels_of_a_series_survive_a_sweep():
    data = scenario(**averaging([1, 2, 3]), algorithm={"name": "dpsgd"}, topology="chain").written()
    expected = gossim.sweep(data, {"compute.time_s": [0.5]}).table.consensus_distance
    data["problem"]["model"]["values"] = pd.Series([3, 1, 2], [2, 0, 1])
    assert gossim.sweep(data, {"compute.time_s": [0.5]}).table.consensus_distance.equals(expected)
