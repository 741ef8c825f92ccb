"""Where the paths in a scenario file are looked up."""

from pathlib import Path

from gossim.scenario.yaml_file import read_scenario


def test_a_file_in_the_working_directory_precedes_one_beside_the_scenario(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("scenarios").mkdir()
    for file in ("data.csv", "scenarios/data.csv"):
        Path(file).touch()
    Path("scenarios/scenario.yaml").write_text("file: data.csv\n")
    assert read_scenario("scenarios/scenario.yaml") == {"file": "data.csv"}
