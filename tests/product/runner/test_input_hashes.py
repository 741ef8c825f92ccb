"""The hashes of the files and modules on which a run depends."""

from __future__ import annotations

import importlib
import json
import os
import sys
from pathlib import Path
from types import ModuleType
from typing import Any
from unittest.mock import ANY

import pytest

import gossim
from gossim import Scenario, ScenarioError
from support.algorithms import OWN_PUSH
from support.files import sha256, written
from support.registry import ALGORITHMS
from support.runs import hashes_of
from support.scenarios import DIGITS, scenario
from support.stored import kept_in_earlier

MODEL = "from torch import nn\nimport layers\ndef net(width=4):\n    return layers.net(width)\n"
LAYERS = "from torch import nn\ndef net(width): return nn.Sequential(nn.Flatten(), nn.Linear(64, 10))\n"


FILES: list[tuple[dict[str, str], dict[str, Any]]] = [
    (
        {"latency.csv": "0,0.1\n0.1,0\n"},
        {"workers": 2, "network": {"latency_s": {"matrix": "latency.csv"}, "bandwidth_bytes_per_s": None}},
    ),
    (
        {"times.csv": "t\n0.1\n0.2\n"},
        {"compute": {"time_s": {"distribution": "empirical", "file": "times.csv", "column": "t"}}},
    ),
    (
        {"steps.csv": "rank,seconds\n" + "".join(f"{rank},0.1\n" for rank in range(4))},
        {"compute": {"time_s": {"replay": "steps.csv", "worker": "rank", "column": "seconds"}}},
    ),
    (
        {"down.csv": "worker,down_s,up_s\n1,5,6\n"},
        {"faults": [{"name": "availability", "file": "down.csv", "parameters": "kept"}]},
    ),
    ({"links.csv": "0,1\n1,2\n2,3\n3,0\n"}, {"topology": {"name": "edge_list", "file": "links.csv"}}),
    (
        {"devices.csv": "ms_per_sample,upload_bits_per_s,download_bits_per_s\n" + 4 * "5,1e6,1e6\n"},
        {
            "trace": {"file": "devices.csv", "samples_per_gradient": 2},
            "compute": {"time_s": "trace"},
        },
    ),
]


@pytest.mark.parametrize(("files", "sections"), FILES, ids=[next(iter(files)) for files, _ in FILES])
def test_the_hashes_include_every_kind_of_file_that_a_scenario_names(
    files: dict[str, str], sections: Any, folder: Path
) -> None:
    digests = written(folder, files)
    assert hashes_of(scenario(**sections)) == digests
    (name,) = files
    written(folder, {name: files[name] + "\n"})
    assert hashes_of(scenario(**sections)) == {name: sha256(files[name] + "\n")}


@pytest.mark.parametrize(("files", "sections"), FILES, ids=[next(iter(files)) for files, _ in FILES])
def test_a_pipe_is_rejected_at_once(files: dict[str, str], sections: Any, folder: Path) -> None:
    for name in files:
        os.mkfifo(folder / name)
    with pytest.raises(ScenarioError, match="is not a regular file"):
        scenario(**sections)


def test_both_libsvm_files_are_hashed(folder: Path) -> None:
    digests = written(folder, {"train": "1 1:1\n-1 1:2\n" * 4, "test": "1 1:3\n"})
    data = {"name": "libsvm", "file": "train", "test_file": "test"}
    assert hashes_of(scenario(problem={"model": "logistic", "data": data, "batch_size": 1})) == digests


def test_every_key_with_a_file_is_known() -> None:
    """If you add a key with a directory, list it here: only keys with files are found by themselves."""
    texts: set[str] = set()

    def collect(schema: Any) -> None:
        if isinstance(schema, dict):
            for key, kind in schema.get("properties", {}).items():
                kinds = kind.get("anyOf") or kind.get("oneOf", [kind])
                if any(each.get("type") == "string" and not {"const", "enum"} & set(each) for each in kinds):
                    texts.add(key)
            for value in schema.values():
                collect(value)
        elif isinstance(schema, list):
            for value in schema:
                collect(value)

    collect(Scenario.model_json_schema())
    columns = {"column", "worker", "ms_per_sample", "upload_bits_per_s", "download_bits_per_s"}
    words = {
        "title",
        "name",
        "unit",
        "size_unit",
        "time_unit",
        "target",
        "loss",
        "currency",
        "arm",
        "metric",
        "baseline",
    }
    words |= {"measures", "function", "step"}  # import paths, whose code is hashed
    words |= {"algorithm", "model", "data", "schedule", "then", "optimizer", "outer"}  # the same, as bare names
    words |= {"distribution", "period", "local_steps", "pattern", "clock", "where", "subtract", "drop_above"}
    assert texts == {"file", "test_file", "matrix", "replay", "directory", "start_from"} | columns | words


def test_the_hashes_include_the_packages_that_a_scenario_names(folder: Path) -> None:
    digests = written(folder, {"mine.py": MODEL, "layers.py": LAYERS, "other.py": "", "weights.txt": "1"})
    problem = {"model": {"name": "mine:net"}, "data": DIGITS, "batch_size": 4}
    described = scenario(problem=problem)
    del digests["layers.py"], digests["other.py"], digests["weights.txt"]
    values = {f"mine:net reads {name}": ANY for name in ("net", "nn", "layers", "layers.net", "layers.nn")}
    assert {name for name in hashes_of(described) if name not in digests} == {"mine:net()", *values}
    assert hashes_of(described).items() > digests.items()
    given = scenario(problem={**problem, "model": {"name": "mine:net", "width": 5, "start": "weights.txt"}})
    assert hashes_of(given) == digests | values | {"weights.txt": sha256("1")}
    own = OWN_PUSH
    package = written(folder, {"pkg/__init__.py": "", "pkg/mine.py": own, "pkg/deep/more.py": "x = 1\n"})
    algorithm = {"name": "pkg.mine:Mine", "push_probability": 0.5}
    hashes = hashes_of(scenario(algorithm=algorithm))
    assert {name: hashes[name] for name in hashes if not name.startswith("pkg.mine:Mine reads ")} == package


def test_a_step_is_hashed_and_is_not_imported_with_the_results(folder: Path) -> None:
    code = "def step(model, batch):\n    return model(batch[0]).square().mean()\n"
    digests = written(folder, {"objective.py": code, "mine.py": MODEL, "layers.py": LAYERS})
    described = scenario(problem={"model": "mine:net", "data": DIGITS, "batch_size": 4, "step": "objective:step"})
    assert hashes_of(described)["objective.py"] == digests["objective.py"]
    gossim.run(described, "run")
    del sys.modules["objective"]
    assert '"arm" ends at' in repr(gossim.Results.open("run"))
    assert "objective" not in sys.modules


def test_every_file_in_a_folder_passed_to_a_custom_model_is_hashed(folder: Path) -> None:
    digests = written(folder, {"mine.py": MODEL, "weights/first.npy": "1", "weights/deep/more.txt": "2"})
    model = {"name": "mine:net", "directory": "weights"}
    assert hashes_of(scenario(problem={"model": model, "data": DIGITS, "batch_size": 4})) == digests


def test_code_without_a_source_file_is_reused_until_it_changes(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    cells = ModuleType("cells")  # like those of a notebook
    cells.Mine = type("Mine", (ALGORITHMS["gosgd_push"],), {"__module__": "cells"})
    monkeypatch.setitem(sys.modules, "cells", cells)
    described = scenario(algorithm={"name": "cells:Mine", "push_probability": 0.5})
    manifest = gossim.run(described, out="run").manifest
    assert gossim.run(described, out="run").manifest == manifest
    edited = {"__module__": "cells", "worker": lambda self, w: (yield from w.local_steps())}
    cells.Mine = type("Mine", (ALGORITHMS["gosgd_push"],), edited)
    described = scenario(algorithm={"name": "cells:Mine", "push_probability": 0.5})
    with kept_in_earlier("run", "`Mine.*` has changed"):
        gossim.run(described, out="run")
    gossim.run(described, out="run", force=True)


def test_an_edited_module_is_detected_before_and_after_reloading(folder: Path) -> None:
    written(folder, {"layers.py": LAYERS})
    was = written(folder, {"mine.py": MODEL})
    described = scenario(problem={"model": {"name": "mine:net"}, "data": DIGITS, "batch_size": 4})
    importlib.import_module("mine")
    assert hashes_of(described).items() > was.items()
    now = written(folder, {"mine.py": MODEL + "# edited\n"})
    assert hashes_of(described)["mine.py"] == f"{was['mine.py']}, edited since its import"
    importlib.reload(sys.modules["mine"])
    assert hashes_of(described).items() > now.items()


def test_modules_that_cannot_be_found_have_no_hash(folder: Path) -> None:
    written(folder, {"digits": "a file that is called as a data set is", "broken.py": "def ("})
    problem = {"model": {"name": "no.such:thing"}, "data": DIGITS, "batch_size": 4}
    assert hashes_of(scenario(problem=problem)) == {}
    assert set(hashes_of(scenario(problem={**problem, "model": {"name": "broken:thing"}}))) == {"broken.py"}


def test_the_images_of_a_directory_are_hashed(folder: Path) -> None:
    digests = written(folder, {"images/data_batch_1.bin": "1", "images/deep/test_batch.bin": "2", "images/notes": "3"})
    del digests["images/notes"]
    data = {"name": "cifar10", "directory": "images"}
    assert hashes_of(scenario(problem={"model": {"name": "logistic"}, "data": data, "batch_size": 4})) == digests


def test_the_manifest_has_the_hashes_of_input_files(folder: Path) -> None:
    (files, sections), *_ = FILES
    digests = written(folder, files)
    gossim.run(scenario(**sections), out="out")
    manifest = json.loads((folder / "out" / "manifest.json").read_text())
    assert manifest["inputs"] == digests
    assert gossim.run(scenario()).manifest["inputs"] == {}


def test_the_factories_that_ship_with_gossim_do_not_tie_a_run_to_its_source_files() -> None:
    by_path = {"name": "gossim.algorithms.gosgd_push:GoSGDPush", "push_probability": 0.5}
    assert hashes_of(scenario(algorithm=by_path)) == {}
