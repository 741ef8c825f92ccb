"""Fixtures, and the settings of hypothesis. Tests import what they share from support/.

Fixtures import their packages themselves, because xdist's first process reads this file and runs no test.
"""

from __future__ import annotations

import functools
import gc
import hashlib
import os
import re
import sys
from collections.abc import Iterator
from contextlib import nullcontext
from pathlib import Path
from typing import Any

# Sums of several threads are rounded differently, and tests call gradients without the plane that sees to one thread.
os.environ.setdefault("OMP_NUM_THREADS", "1")

import pytest
from hypothesis import settings

from gossim import __version__
from gossim.base.process.gc_control import reduce_gc_frequency  # noqa: TID251 (no test depends on it)
from support.algorithms import ALGORITHMS, NEW, WEIGHTED

gc.disable()  # until the tests are collected

# The same examples on every machine and in every run; another profile looks for new ones.
settings.register_profile("steady", derandomize=True, deadline=None)
settings.register_profile("search", deadline=None)
settings.load_profile(os.environ.get("HYPOTHESIS_PROFILE", "steady"))

POSIX_ONLY = [
    "product/real/test_real_runs.py",
    "product/runner/test_jobs.py",
    "product/runner/test_kills.py",
    "product/runner/test_sweep_directory.py",
    "unit/cli/test_ending.py",
]
"""Modules that cannot be imported without fork or POSIX signals."""

collect_ignore = [] if os.name == "posix" else POSIX_ONLY


def pytest_report_collectionfinish():
    return [f"not collected, because it needs POSIX: tests/{file}" for file in collect_ignore]


def pytest_terminal_summary(terminalreporter, config):
    if config.option.markexpr == "not slow" and terminalreporter.stats.get("deselected"):
        terminalreporter.write_line("Cases marked `slow` are deselected by default; -m '' runs them too.")


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem():
    """Decide which cases of a test function run in CI, and which in the check of a release."""
    cases = yield
    if isinstance(cases, list) and cases and isinstance(cases[0], pytest.Function):
        if hasattr(cases[0], "callspec"):
            _mark_slow(cases)
        _draw_for_release(cases)
    return cases


def _draw_for_release(cases):
    """Mark one of the slow cases of a function that would not run before a release. Each version draws again."""
    left_out = [case for case in cases if case.get_closest_marker("slow") and not case.get_closest_marker("release")]
    if left_out:
        digest = hashlib.sha256(f"{__version__} {cases[0].originalname}".encode()).digest()
        left_out[int.from_bytes(digest) % len(left_out)].add_marker("release")


def _mark_slow(cases):
    """Mark as slow the cases whose ids a test's mark `sample` does not name. No case of a new algorithm is slow."""
    sample = cases[0].get_closest_marker("sample")
    if sample:
        _check_sample(sample.args, cases)

    for case in cases:
        if NEW and NEW.intersection(re.findall(r"\w+", f"{case.callspec.id} {case.callspec.params}")):
            case.own_markers = [mark for mark in case.own_markers if mark.name != "slow"]
            case.add_marker("new_algorithm")
        elif sample and case.callspec.id not in sample.args:
            case.add_marker("slow")


def _check_sample(ids, cases):
    test = cases[0].originalname
    unknown = set(ids) - {case.callspec.id for case in cases}
    assert not unknown, f"{test} has no cases {unknown}"

    # pytest numbers the values that it cannot name, as in `keys0`. An inserted value would change what that selects.
    for argument in cases[0].callspec.params:
        numbered = [name for name in ids if re.search(rf"(^|-){argument}\d+($|-)", name)]
        assert not numbered, f"{test} selects {numbered} by position; give `parametrize` the argument `ids`"


def pytest_itemcollected(item):
    """Hide each test module until its turn, because gossim examines every imported file of its user in each run."""
    sys.modules.pop(item.module.__name__, None)


@pytest.fixture(scope="module", autouse=True)
def importable(request):
    sys.modules[request.module.__name__] = request.module
    yield
    sys.modules.pop(request.module.__name__, None)


def pytest_collection_finish() -> None:
    """What has been imported stays, and the garbage collector need not look through it again. With its rare visits that
    saves a twentieth of the time."""
    gc.freeze()
    reduce_gc_frequency()
    gc.enable()


@pytest.fixture(params=sorted(ALGORITHMS))
def algorithm(request: pytest.FixtureRequest) -> dict[str, Any]:
    return ALGORITHMS[request.param]


@pytest.fixture(params=WEIGHTED)
def weighted(request: pytest.FixtureRequest) -> dict[str, Any]:
    return ALGORITHMS[request.param]


@pytest.fixture(params=[None, 0.0, pytest.param(0.3, marks=pytest.mark.slow)], ids=["constant", "from_zero", "warmup"])
def eta(request: pytest.FixtureRequest):
    """A learning rate that is constant, or that warms up and drops."""
    from support.published import Rate

    return Rate(request.param)


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """Return an empty working directory from which modules can be imported. They are forgotten after the test."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(str(tmp_path))
    before = dict(sys.modules)
    yield tmp_path
    for name, module in list(sys.modules.items()):
        if module is not before.get(name) and str(getattr(module, "__file__", None)).startswith(str(tmp_path)):
            del sys.modules[name]


@pytest.fixture(scope="session", autouse=True)
def undrawn() -> Iterator[None]:
    """Let runs and sweeps draw no figures, which take ten times as long as the rest of a small run.

    What a test draws itself has no layout, which is most of the work, unless the test uses `laid_out`.
    """
    from support.drawing import no_figures, no_layout

    with no_figures(), no_layout():
        yield


@pytest.fixture(scope="module")
def laid_out() -> Iterator[None]:
    """Give the figures of a module their layout."""
    from support.drawing import layout

    with layout():
        yield


@pytest.fixture(scope="session", autouse=True)
def cheap_commands_and_files():
    from support.commands import cheap

    with cheap():
        yield


@pytest.fixture(autouse=True)
def drawn_if_marked(request: pytest.FixtureRequest) -> Iterator[None]:
    """Draw figures in tests that are marked `draws`."""
    from support.drawing import drawn

    with drawn() if request.node.get_closest_marker("draws") else nullcontext():
        yield


@pytest.fixture(scope="session")
def swept(tmp_path_factory: pytest.TempPathFactory):
    """Return a finished sweep and its directory with figures. Tests may only read them."""
    import gossim
    from support.drawing import drawn
    from support.sweeps import SWEPT, sweep_of

    out = tmp_path_factory.mktemp("sweeps") / "small"
    with drawn():
        return gossim.sweep(sweep_of(SWEPT), out=out, jobs=1), out


@pytest.fixture
def computed(monkeypatch, tmp_path):
    """The tasks that have been computed and stored. The test runs in its own directory."""
    from support.stored import record_tasks

    monkeypatch.chdir(tmp_path)
    return record_tasks(monkeypatch)


@pytest.fixture
def short_samples(pretend):
    """Choose backup workers and timeouts from short simulations, which suffice if step times are constant."""
    pretend.limits(steps_to_choose_controls=120)


@pytest.fixture
def sparse_distances(pretend):
    """Sample the consensus distance rarely between the probes, in tests that do not read its mean."""
    pretend.limits(samples_per_probe=1, samples_after_an_event=1)


@pytest.fixture
def short_searches(monkeypatch):
    """Tune the learning rates of controls on two values with one seed, for tests that do not need the best rate."""
    monkeypatch.setattr("gossim.runner.tuning.rate_grids.RATE_FACTORS", (0.5, 1.0))
    monkeypatch.setattr("gossim.runner.tuning.stages.RATE_SEEDS", 1)
    monkeypatch.setattr("gossim.runner.tuning.rounds.MAX_ROUNDS", 0)


@pytest.fixture
def short_previews(monkeypatch):
    """Shorten previews, which run to their limit if an algorithm sends nothing. Other tests do not get these."""
    monkeypatch.setattr("gossim.algorithms._preview.MAX_EVENTS", 500)
    monkeypatch.setattr("gossim.algorithms._preview._previews", functools.cache(lambda key: []))


@pytest.fixture
def pretend():
    """Return what lets gossim find another machine, a full disk or lower limits, until the test ends."""
    from support.pretend import Pretend

    circumstances = Pretend()
    yield circumstances
    circumstances.undo()


@pytest.fixture
def plain_datasets(pretend):
    """Shorten the search for a Dataset's own generators, in tests whose Datasets have none."""
    pretend.limits(objects_searched_in_a_dataset=100)
