"""Observe the work that a command computes."""

from gossim.runner.stored.task_store import TaskStore
from gossim.runner.tuning.pruning import Screening


class Work:
    """Counts the tasks and the races that are computed, and interrupts a command after the first if it `stops`."""

    def __init__(self, monkeypatch):
        self.count = 0
        self.stops = False
        add = TaskStore.add
        works = Screening.works
        monkeypatch.setattr(TaskStore, "add", lambda *arguments: self._counted(add(*arguments)))
        monkeypatch.setattr(Screening, "works", lambda *arguments: map(self._counted, works(*arguments)))

    def _counted(self, result):
        self.count += 1
        if self.stops:
            self.stops = False
            raise KeyboardInterrupt
        return result

    def of(self, command, *arguments, stops=False):
        """Return the count for one call, and its result."""
        self.count = 0
        self.stops = stops
        result = command(*arguments)
        self.stops = False
        return self.count, result
