"""The report of a run: one HTML page with a summary table, the learning curves and an animation.

`Results.report` writes the full report. `animation_page` is public and returns only the animation.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from ..tables.run_data import RunData

__all__ = ["animation_page"]


def animation_page(results: RunData, arms: Sequence[str] | None = None) -> str:
    """Return the animation of a run as a self-contained HTML page, for example to embed in slides.

    Inside an `iframe`, the page posts its height to the parent page as the message `{animationHeight: pixels}`.

    Args:
        results: The results of the run.
        arms: The names of the arms to show. Defaults to all. Each arm keeps the colour that it has in the full report.

    Returns:
        The HTML, or an empty string if the run recorded no activity.

    Raises:
        InputError: If the run has no arm with one of these names.
    """
    from ..analysis.measures.some_arms import SomeArms
    from ..scenario.arm_choice import chosen_arms
    from ..scenario.sources import reject_as_results
    from . import page  # imports matplotlib and plotly, which load slowly

    reject_as_results(results)
    if arms is not None:
        results = SomeArms.of(results, chosen_arms(arms, results.scenario.arms))
    return page.animation_page(results)
