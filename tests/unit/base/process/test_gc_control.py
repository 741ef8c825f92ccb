"""The garbage collector is paused while any run is in progress, and a command skips its last collection."""

from __future__ import annotations

import gc
import subprocess
import sys
import threading
import weakref

import pytest
from torch import nn

import gossim
from gossim.base.process.gc_control import MAX_YOUNG_OBJECTS, gc_paused
from gossim.timing.world import World
from support.commands import ENVIRONMENT
from support.speed import LONGEST_S


def test_gc_stays_paused_until_the_last_run_finishes() -> None:
    inside, leave = threading.Event(), threading.Event()

    def other() -> None:
        with gc_paused():
            inside.set()
            leave.wait(LONGEST_S)

    thread = threading.Thread(target=other)
    with gc_paused():
        thread.start()
        assert inside.wait(LONGEST_S)
    assert not gc.isenabled()
    leave.set()
    thread.join()
    assert gc.isenabled()


class Cyclic(nn.Linear):
    """Leaves its input in a reference cycle. The counts are in a library's module, which gossim does not copy."""

    def forward(self, x):
        cycle = [x.flatten(1)]
        cycle.append(cycle)
        gc.alive[id(cycle[0])] = cycle[0]
        gc.counts.append(len(gc.alive))
        return super().forward(cycle[0])


class KeepsCycles(gossim.Algorithm):
    """A vector is held by a reference cycle, and for ten more steps by a list."""

    def worker(self, w):
        recent = []
        while True:
            g = yield from w.compute_gradient()
            cycle = [g]
            cycle.append(cycle)
            recent = [*recent[-10:], g]
            w.step(g)


@pytest.fixture
def cyclic(monkeypatch):
    monkeypatch.setattr(gc, "alive", weakref.WeakValueDictionary(), raising=False)
    monkeypatch.setattr(gc, "counts", [], raising=False)
    return {
        "workers": 1,
        "until": {"steps": 2 * MAX_YOUNG_OBJECTS},
        "problem": {"model": Cyclic(64, 10), "data": "digits", "batch_size": 4},
        "optimizer": {"learning_rate": 0.05},
        "probe": {"every_s": 500},
        "arms": ["sgd"],
    }


@pytest.mark.system
def test_the_cycles_of_a_model_are_freed_during_a_task(cyclic):
    gossim.run(cyclic)
    assert len(gc.counts) > 2 * MAX_YOUNG_OBJECTS
    assert max(gc.counts) < MAX_YOUNG_OBJECTS


def test_collections_between_windows_do_not_change_the_rows(cyclic):
    (arm,) = gossim.load(cyclic | {"arms": [KeepsCycles]}).arms.values()

    def operations(collects):
        found = []
        with gc_paused():
            for window in World(arm, arm.algorithm, 0, 100, gradient_steps=100).checked_windows(8, 1000):
                found.append(repr(window))
                if collects:
                    gc.collect(0)
        return found

    assert operations(collects=True) == operations(collects=False)


LEAVES_A_CYCLE = """
import gc, os, sys
from gossim.base.process.gc_control import reduce_gc_frequency

class Cycle:
    def __del__(self, write=os.write):
        write(1, b"collected")

reduce_gc_frequency()
sys.modules[sys.argv[1]] = sys
cycle = Cycle()
cycle.itself = cycle
gc.freeze()
"""


@pytest.mark.system
@pytest.mark.parametrize(("imported", "printed"), [("triton", "collected"), ("other", "")])
def test_cycles_are_collected_at_exit_only_for_triton(imported, printed):
    command = [sys.executable, "-c", LEAVES_A_CYCLE, imported]
    done = subprocess.run(command, env=ENVIRONMENT, capture_output=True, text=True)
    assert (done.stdout, done.stderr) == (printed, "")
