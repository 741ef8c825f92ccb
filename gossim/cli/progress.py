"""Former location of `gossim.runner.progress_bars`, which the scripts of gossim 0.2.0 import."""

from ..runner.progress_bars import LiveProgress, SweepBar

__all__ = ["LiveProgress", "SweepBar"]
