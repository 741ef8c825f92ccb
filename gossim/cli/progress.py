"""An import path for `gossim.runner.progress_bars` that the scripts of gossim 0.2.0 use."""

from ..runner.progress_bars import LiveProgress, SweepBar

__all__ = ["LiveProgress", "SweepBar"]
