"""Decide whether communication matters: whether an arm is shown to beat the controls that do not communicate."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from typing import NamedTuple

from .significance import Verdict


class AgainstControls(NamedTuple):
    """The verdicts of the arms that communicate against the controls that do not.

    Attributes:
        controls: The controls that do not communicate: no communication and one worker, as far as they have run.
        verdicts: By arm and by control, the verdict on the arm.
    """

    controls: list[str]
    verdicts: dict[str, dict[str, Verdict]]

    def unbeaten(self, arm: str) -> list[str]:
        """Return the controls over which an arm has no significant lead."""
        return [control for control, verdict in self.verdicts[arm].items() if verdict.outcome != "lower"]

    @property
    def winners(self) -> list[str]:
        """The arms that are shown to beat every control. Communication matters if there is one."""
        return [arm for arm in self.verdicts if not self.unbeaten(arm)]


def against_controls(
    arms: Sequence[str], controls: Collection[str], compare: Callable[[str, str, int], Verdict]
) -> AgainstControls:
    """Compare each arm that communicates with each control that does not.

    The correction is that for comparing all arms with one, so these verdicts agree with those of the standings.

    Args:
        arms: All arms that can be compared, including the controls.
        controls: The names of the controls that do not communicate. Those that are not among `arms` are ignored.
        compare: Returns the verdict on an arm against a reference, given the number of comparisons.
    """
    present = [control for control in controls if control in arms]
    comparisons = len(arms) - 1
    verdicts = {}
    for arm in arms:
        if arm not in present:
            verdicts[arm] = {control: compare(arm, control, comparisons) for control in present}
    return AgainstControls(present, verdicts)
