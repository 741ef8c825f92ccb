"""The limits on the size and nesting of input.

Input beyond a limit is rejected before the work that it would cause.
"""

from __future__ import annotations

from dataclasses import dataclass

from .errors import InputError


@dataclass(frozen=True)
class Limit:
    """An upper bound on one quantity of the input.

    Attributes:
        maximum: The largest accepted amount.
        unit: What is counted, in the plural, such as `cells`.
        subject: What the limit applies to, such as `a matrix in a text file`.
        remedy: What a user can do instead, or an empty string.
    """

    maximum: int
    unit: str
    subject: str
    remedy: str = ""

    def exceeded(self, amount: float | None = None) -> str:
        """Return the rule that `amount` violates, for an error message. Omit `amount` if counting stopped early."""
        rule = f"the limit for {self.subject} is {self.maximum:,} {self.unit}"
        if amount is not None:
            rule = f"has {amount:,.0f} {self.unit}, but {rule}"
        if self.remedy:
            return f"{rule}; {self.remedy}"
        return rule

    def require(self, amount: float, source: object) -> None:
        """Raise an InputError that names `source`, a file or a key, if `amount` exceeds the limit."""
        if amount > self.maximum:
            raise InputError(f"{source}: {self.exceeded(amount)}")


# The cost of a run

EVENTS = Limit(10**10, "events", "a run, over all arms and seeds")
"""At ten microseconds each, they take a day."""

BYTES_SENT = Limit(2**62, "bytes", "the traffic of one arm and seed")
"""The tables count bytes in 64 bits."""
