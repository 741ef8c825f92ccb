"""A forgotten `yield` ends with a sentence, and an event that is yielded later is no mistake."""

from __future__ import annotations

import pytest

import gossim
from gossim.testing import check_algorithm
from support.scenarios import scenario

pytestmark = pytest.mark.system

SOURCE = """from gossim import Algorithm
class Mine(Algorithm):
    def worker(self, w):
        while True:
            {}
            {}
    def once(self, w):
        yield w.wait(1)
once = Mine.once
"""
NEVER = "if w.index < 0: yield w.wait(1)"


@pytest.mark.parametrize(
    ("line", "other", "expected"),
    [
        ("w.wait(1)", NEVER, "write `yield w.wait(…)`"),
        ("w.wait(1)", "yield from w.local_steps(1)", "write `yield w.wait(…)`"),
        ("yield from w.wait(1)", "", "write `yield w.wait(…)`"),
        ("w.local_steps(4)", NEVER, "write `yield from w.local_steps(…)`"),
        ("w.gossip(w.x, wait=True)", "yield from w.local_steps(1)", "write `yield from w.gossip(…)`"),
        ("w.all_mean(w.x, wait=True)", "yield from w.local_steps(1)", "write `yield from w.all_mean(…)`"),
        ("yield w.compute_gradient(wait=True)", "", "write `yield from w.compute_gradient(…)`"),
        ("yield w.mix()", "", "write `yield from w.mix()`"),
        ("self.once(w)", NEVER, "write `yield from self.once(…)`"),
        ("yield once(self, w)", "", "write `yield from once(…)`"),
        ("kept = w.local_steps(4)", NEVER, "no simulated time passes: is a `yield` missing"),
    ],
)
def test_the_error_names_the_line_and_what_to_write(line, other, expected, folder):
    (folder / "mine.py").write_text(SOURCE.format(line, other))
    with pytest.raises(gossim.RunError, match="the algorithm 'mine:Mine': mine.py, line 5: ") as ended:
        gossim.run(scenario(algorithm={"name": "mine:Mine"}, workers=2))
    assert expected in str(ended.value)


class NeverYields(gossim.Algorithm):
    def worker(self, w):
        while True:
            w.wait(1)


class YieldsLater(gossim.Algorithm):
    def worker(self, w):
        return self.steps(w)

    def steps(self, w):
        while True:
            computing = w.compute_gradient(wait=False)
            pause = w.wait(0.01)
            yield computing | pause
            w.step((yield from computing))


def test_check_algorithm_rejects_no_yield_and_accepts_a_deferred_one():
    with pytest.raises(gossim.RunError, match="its method `worker` must yield"):
        check_algorithm(NeverYields())
    check_algorithm(YieldsLater(), clusters=1)
