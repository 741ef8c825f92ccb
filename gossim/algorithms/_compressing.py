"""Algorithms that can compress what they send: gradients and changes in any way, parameters only by rounding."""

from __future__ import annotations

from typing import ClassVar

from pydantic import model_validator

from ..schema.fields import Probability
from ..schema.violations import broken_at
from ..sim.nodes.worker import Worker
from ._base import Algorithm
from ._compression import AnyCompression, FragmentFunction, NoCompression, Quantize


class Compressing(Algorithm):
    """Sends Q(v) instead of a vector v, where Q is `compression`.

    Attributes:
        sends_parameters: Whether v are the parameters themselves. Q must then be `quantize`, which leaves nothing out
            and rounds at random so that the mean is right.
    """

    sends_parameters: ClassVar[bool] = False
    compression: AnyCompression = NoCompression()

    @model_validator(mode="after")
    def _parameters_require_quantization(self) -> Compressing:
        if self.sends_parameters and not isinstance(self.compression, NoCompression | Quantize):
            rule = (
                "must be quantize, or none: the parameters themselves are sent, and must arrive complete; "
                "choco, local_sgd and diloco send changes, which can be compressed in any way"
            )
            raise broken_at(("compression",), self.compression.name, rule)
        return self

    @property
    def compresses(self) -> bool:
        """Whether Q changes anything."""
        return not isinstance(self.compression, NoCompression)


class WithErrorFeedback(Compressing):
    """Sends Q(e) instead of a gradient or a change v: e ← βe + v, send Q(e), e ← e − Q(e), with e = 0 at first.

    Q is `compression`, and β is `error_feedback`. With β = 0, what Q leaves out is lost; with β = 1, it is sent later.
    If an average leaves v out, or a server drops it and says so in time, e stays as it was. A worker without an answer
    assumes that v counted. One that fails and recovers starts with e = 0.
    """

    error_feedback: Probability = 0.0

    @model_validator(mode="after")
    def _feedback_requires_compression(self) -> WithErrorFeedback:
        if self.error_feedback and not self.compresses:
            raise broken_at(("error_feedback",), self.error_feedback, "needs a compression, which leaves something out")
        return self


class Compressor:
    """The compression of one worker: its memory, and the size of what it sends.

    Args:
        w: The worker.
        algorithm: Where it is not `Compressing`, nothing is compressed.
        fragment: What is sent, if it is not a whole vector.
        droppable: Whether a row may turn out not to count; then `take_back` is needed.
    """

    def __init__(
        self, w: Worker, algorithm: Algorithm, fragment: FragmentFunction | None = None, droppable: bool = False
    ):
        self.w, self.fragment = w, fragment
        compressing = algorithm if isinstance(algorithm, Compressing) and algorithm.compresses and not w.alone else None
        self.compression = compressing.compression if compressing else None
        self.feedback = compressing.error_feedback if isinstance(compressing, WithErrorFeedback) else 0.0
        self.memory = w.draft() if self.feedback else None
        self.before = w.draft() if self.feedback and droppable else None

    def __call__(self, row: int) -> None:
        """Row ← Q(e)."""
        if self.compression is None:
            return
        if self.memory is None:
            self.compression.compress(self.w, row, self.fragment)
            return
        if self.before is not None:
            self.w.combine(self.before, (1.0, self.memory))
        self.w.combine(row, (1.0, row), (self.feedback, self.memory))
        self.w.combine(self.memory, (1.0, row))
        self.compression.compress(self.w, row, self.fragment)
        self.w.combine(self.memory, (1.0, self.memory), (-1.0, row))

    def take_back(self) -> None:
        """Set e to what it was before the last row, because that row does not count."""
        if self.memory is not None and self.before is not None:
            self.w.combine(self.memory, (1.0, self.before))

    @property
    def size_bytes(self) -> int | None:
        """The size of what is sent, in bytes; None if it is a whole vector that is not compressed."""
        if self.compression is not None:
            return self.compression.sent_bytes(self.w, self.fragment)
        return self.fragment.sent_bytes(self.w) if self.fragment else None
