"""Let the library Transformers take the same branch in an ordinary pass as in the capture of a CUDA graph.

In an ordinary pass, it reads an attention mask on the CPU, and drops the mask if nothing is padded. A capture cannot
wait for that, so the library then keeps the mask, and attention takes another kernel. A mask is still dropped here if
no data decide it. Padding, packed sequences and sliding windows therefore keep their effect.
"""

from __future__ import annotations

import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager

_LOCK = threading.RLock()  # two threads would restore each other's replacements


def _is_capturing() -> bool:
    return True


def _depends_on_data(tensor: object = None) -> bool:
    return tensor is not None


@contextmanager
def as_in_capture() -> Iterator[None]:
    """Replace two functions of Transformers within a `with` block, if the library is imported and has them."""
    utilities = sys.modules.get("transformers.utils.import_utils")
    masking = sys.modules.get("transformers.masking_utils")
    if not (hasattr(utilities, "is_cuda_stream_capturing") and hasattr(masking, "is_tracing")):
        yield
        return

    from unittest.mock import patch  # slow to import

    with (
        _LOCK,
        patch.object(utilities, "is_cuda_stream_capturing", _is_capturing),
        patch.object(masking, "is_tracing", _depends_on_data),
    ):
        yield
