"""The cells of a new map have the default probes of a run. Those of an older map keep their even ones."""

import gossim
from gossim.decide.map.cells import _describes
from gossim.decide.map.grid import cell_scenario, grid_over

RACE = {
    "workers": 2,
    "until": {"time_s": 200},
    "target": {"test_accuracy": 0.8},
    "problem": {"model": "logistic", "data": "digits"},
    "optimizer": {"learning_rate": 0.5},
    "compute": {"time_s": 0.1},
    "network": {"latency_s": 0.001},
    "arms": ["allreduce"],
}


def grids_of_cells(scenario):
    cells = grid_over(scenario, {"compute.time_s": [0.1, 1]}).cells
    return [cell_scenario(scenario, cell).written()["probe"] for cell in cells]


def test_each_cell_states_the_probes_of_its_run():
    # The even interval of 5 s is halved until it is at most a step.
    assert grids_of_cells(gossim.load(RACE)) == [
        {"every_s": 5 / 64, "thin_after": 64, "max_every_s": 5},
        {"every_s": 5 / 8, "thin_after": 64, "max_every_s": 5},
    ]


def test_stated_probes_stay():
    stated = gossim.load(RACE | {"probe": {"every_s": 2}})
    assert grids_of_cells(stated) == [{"every_s": 2}] * 2


def test_a_cell_keeps_an_unknown_file_only_while_that_describes_its_scenario(tmp_path):
    file = tmp_path / "scenario.yaml"
    file.write_text("# my notes\n" + gossim.load(RACE).to_yaml())
    assert _describes(file, gossim.load(RACE))
    assert not _describes(file, gossim.load(RACE | {"workers": 3}))
