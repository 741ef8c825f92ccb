"""What only programs written for earlier releases need. No built-in algorithm uses it.

- `families` and `compressing`: the base classes of algorithms on rows.
- `exchange`: `ParameterExchange`.
- `subclasses`: keeps the subclasses of built-in algorithms working.
"""

from .compressing import Compressing, Compressor, WithErrorFeedback
from .exchange import ParameterExchange
from .families import (
    BetweenExchanges,
    BiasCorrected,
    InRounds,
    LocalStepsWithServer,
    Overlapping,
    WithCollective,
    WithServer,
)

__all__ = [
    "BetweenExchanges",
    "BiasCorrected",
    "Compressing",
    "Compressor",
    "InRounds",
    "LocalStepsWithServer",
    "Overlapping",
    "ParameterExchange",
    "WithCollective",
    "WithErrorFeedback",
    "WithServer",
]
