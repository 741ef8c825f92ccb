"""Stored runs and their reports. Each is computed once, for all files and all processes of pytest."""

import pytest
from filelock import FileLock

import gossim
from support.lopsided import CONVEX, LOPSIDED, PERIODIC
from support.recomputed import Stored

SCENARIOS = {"lopsided": LOPSIDED, "convex": CONVEX, "periodic": PERIODIC}


@pytest.fixture(scope="session", params=SCENARIOS)
def stored(request, tmp_path_factory, worker_id):
    own_folder = tmp_path_factory.getbasetemp()
    shared_folder = own_folder if worker_id == "master" else own_folder.parent
    path = shared_folder / request.param
    with FileLock(path.with_suffix(".lock")):
        if not path.exists():
            gossim.run(SCENARIOS[request.param], path, quiet=True, figures=False, jobs=1)
    return Stored(path, SCENARIOS[request.param])


@pytest.fixture(scope="session")
def results(stored):
    return gossim.Results.open(stored.path)


@pytest.fixture(scope="session")
def report(stored, results):
    path = stored.path.with_suffix(".html")
    with FileLock(path.with_suffix(".lock")):
        if not path.exists():
            results.report(path)
    return path.read_text(encoding="utf-8")
