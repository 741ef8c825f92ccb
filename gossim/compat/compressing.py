"""Base classes for algorithms that compress their messages, and the per-worker state of the compression.

Gradients and updates support every compression. Parameters support only quantization.
"""

from __future__ import annotations

from pydantic import ValidationError, model_validator

from ..algorithms._base import Algorithm, is_built_in
from ..algorithms._compression import AnyCompression, FragmentFunction, NoCompression, require_complete
from ..schema.fields import Probability
from ..schema.violations import broken_at
from ..sim.nodes.compressor import RowCompressor
from ..sim.nodes.worker import Worker


class Compressing(Algorithm):
    """Base class for algorithms that compress a vector v, and send the result Q(v). The field `compression` selects Q.

    With `sends_parameters`, v is the parameter vector itself, and Q must be `quantize`.
    """

    compression: AnyCompression = NoCompression()

    @model_validator(mode="after")
    def _parameters_require_quantization(self) -> Compressing:
        try:
            if self.sends_parameters:
                require_complete(self.compression)
        except ValidationError as error:
            raise broken_at(("compression",), self.compression.name, error.errors()[0]["msg"]) from None
        return self

    @property
    def compresses(self) -> bool:
        """Whether a compression is configured."""
        return not isinstance(self.compression, NoCompression)

    @property
    def sums_factors(self) -> bool:
        """Whether the workers all-reduce the factors of `low_rank`, instead of each approximating its own vector."""
        return False


class WithErrorFeedback(Compressing):
    """Base class for algorithms that use compression with error feedback.

    With Q = `compression`, β = `error_feedback`, and e = 0 initially: e ← βe + v, send Q(e), e ← e − Q(e). With β = 0,
    the compression error is discarded; with β = 1, it is sent later.

    If the worker learns that v was not used, e stays unchanged. A worker that gets no reply assumes that v was used.
    After a failure, a worker starts with e = 0.
    """

    error_feedback: Probability = 0.0

    @model_validator(mode="after")
    def _feedback_requires_compression(self) -> WithErrorFeedback:
        if self.error_feedback and not self.compresses:
            raise broken_at(("error_feedback",), self.error_feedback, "needs a compression, whose error it feeds back")
        return self


class Compressor(RowCompressor):
    """Compresses what one worker sends, and keeps the accumulated error e for error feedback.

    Call it on a row to compress the row in place, and send the row with `size_bytes`. If the rows go into an
    all-reduce, call `attach` first.

    Args:
        w: The worker.
        algorithm: Its algorithm. Nothing is compressed unless this is a `Compressing` or a built-in algorithm.
        fragment: The fragment that is sent. Defaults to the full vector.
        droppable: Whether a sent row can be discarded by the receiver. This enables `take_back`.
    """

    def __init__(
        self, w: Worker, algorithm: Algorithm, fragment: FragmentFunction | None = None, droppable: bool = False
    ):
        is_standard = isinstance(algorithm, Compressing) or is_built_in(type(algorithm))
        has_feedback = isinstance(algorithm, WithErrorFeedback) or is_built_in(type(algorithm))
        compression = getattr(algorithm, "compression", None) if is_standard else None
        feedback = getattr(algorithm, "error_feedback", 0.0) if has_feedback else 0.0
        sums_factors = getattr(algorithm, "sums_factors", False) and not w.peers.servers
        super().__init__(w, compression, feedback, fragment, droppable, sums_factors)
        self.fragment = fragment
