"""The deprecated `yaml_file.read`, which released analysis scripts import."""

from pathlib import Path

import pytest

from gossim.errors import ScenarioError
from gossim.files.shipped import shipped_scenarios
from gossim.scenario.yaml_file import read, read_scenario


def test_read_warns_at_the_caller_and_names_its_replacement(tmp_path: Path) -> None:
    (path := tmp_path / "scenario.yaml").write_text("workers: 4\nrate: 1e-3\n")
    with pytest.warns(DeprecationWarning, match="use read_scenario") as caught:
        assert read(path) == {"workers": 4, "rate": 0.001}
    assert [warning.filename for warning in caught] == [__file__]


def test_read_leaves_paths_and_empty_values_as_written(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    (tmp_path / "beside.csv").touch()
    (path := tmp_path / "scenario.yaml").write_text("file: beside.csv\n")
    assert read_scenario(path) == {"file": str(tmp_path / "beside.csv")}
    path.write_text("file: beside.csv\ntitle:\nuplink:\n")
    with pytest.warns(DeprecationWarning, match="deprecated"):
        assert read(str(path)) == {"file": "beside.csv", "title": None, "uplink": None}
    assert not caplog.records


def test_read_does_not_resolve_the_name_of_a_shipped_scenario() -> None:
    with (
        pytest.warns(DeprecationWarning, match="deprecated"),
        pytest.raises(ScenarioError, match=r"cannot be read: [^;]*$"),
    ):
        read(next(iter(shipped_scenarios())))


@pytest.mark.parametrize("key", ["file", "start_from"])
def test_a_file_beside_the_scenario_precedes_one_in_the_working_directory(key, folder):
    Path("second").mkdir()
    Path("data").touch()
    Path("second/scenario.yaml").write_text(f"{key}: data\n")
    assert read_scenario("second/scenario.yaml") == {key: "data"}
    Path("second/data").touch()
    assert read_scenario("second/scenario.yaml") == {key: str(Path("second/data"))}
