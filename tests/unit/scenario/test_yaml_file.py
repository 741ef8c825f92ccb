"""Where the paths in a scenario file are looked up."""

from pathlib import Path

import pytest

from gossim.scenario.yaml_file import read_scenario


@pytest.mark.parametrize("key", ["file", "start_from"])
def test_a_file_beside_the_scenario_precedes_one_in_the_working_directory(key, folder):
    Path("second").mkdir()
    Path("data").touch()
    Path("second/scenario.yaml").write_text(f"{key}: data\n")
    assert read_scenario("second/scenario.yaml") == {key: "data"}
    Path("second/data").touch()
    assert read_scenario("second/scenario.yaml") == {key: str(Path("second/data"))}
