import pytest

import gossim
from support.lopsided import CONVEX, LOPSIDED, PERIODIC
from support.recomputed import Stored

SCENARIOS = {"lopsided": LOPSIDED, "convex": CONVEX, "periodic": PERIODIC}


@pytest.fixture(scope="session", params=SCENARIOS)
def stored(request, tmp_path_factory):
    path = tmp_path_factory.mktemp(request.param) / "run"
    gossim.run(SCENARIOS[request.param], path, quiet=True, figures=False, jobs=1)
    return Stored(path, SCENARIOS[request.param])


@pytest.fixture(scope="session")
def results(stored):
    return gossim.Results.open(stored.path)


@pytest.fixture(scope="session")
def report(results, tmp_path_factory):
    path = tmp_path_factory.mktemp("report") / "report.html"
    results.report(path)
    return path.read_text(encoding="utf-8")
