"""`gossim.run`, `sweep` and `tune` expose their keyword arguments, and manifests record the package's version."""

from __future__ import annotations

import inspect
import json
import re
import sys
import typing

import pytest

import gossim
from support.processes import ran
from support.scenarios import scenario


@pytest.mark.parametrize("name", ["run", "sweep", "tune"])
def test_every_argument_is_named_typed_and_documented(name):
    function = getattr(gossim, name)
    parameters = inspect.signature(function).parameters
    assert {"scenario", "out", "jobs", "force", "cluster"} < set(parameters)
    assert all(parameter.kind is not parameter.VAR_KEYWORD for parameter in parameters.values())
    assert set(typing.get_type_hints(function)) == {*parameters, "return"}
    documented = inspect.getdoc(function).partition("Args:\n")[2].partition("\n\n")[0]
    assert re.findall(r"^    (\w+): ", documented, re.MULTILINE) == list(parameters)


def test_importing_the_package_does_not_import_the_runner(tmp_path):
    code = "import sys, gossim; print(*sorted(name for name in sys.modules if name.startswith('gossim')))"
    expected = [
        "gossim",
        "gossim._version",
        "gossim.base",
        "gossim.base.errors",
        "gossim.base.process",
        "gossim.base.process.file_audit",
        "gossim.base.process.user_code",
    ]
    assert ran([sys.executable, "-c", code], tmp_path).stdout.split() == expected


def test_the_manifest_records_the_version_of_the_running_code():
    assert gossim.run(scenario(), gradients=False).manifest["versions"]["gossim"] == gossim.__version__


def test_a_stored_real_run_is_recognized_by_both_ways_to_request_one(tmp_path):
    gossim.run(scenario(), tmp_path, gradients=False, figures=False)
    manifest = json.loads((tmp_path / "manifest.json").read_text())
    (tmp_path / "manifest.json").write_text(json.dumps(manifest | {"executor": "real"}))
    for options in ({"real": True}, {"executor": "real"}):
        assert gossim.run(scenario(), tmp_path, gradients=False, figures=False, **options).is_real
    with pytest.raises(gossim.InputError, match="executor was real and is reference"):
        gossim.run(scenario(), tmp_path, gradients=False, executor="reference")
