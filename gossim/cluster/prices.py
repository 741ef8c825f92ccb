"""The prices of running a cluster. The user supplies all prices; gossim has no built-in ones."""

from __future__ import annotations

from typing import Annotated, Any

from pydantic import model_validator

from ..base.errors import InputError
from ..base.validation.fields import Frozen, Quantity, must, scalar_or_per_worker
from ..base.validation.quantities import price_per_hour
from ..base.validation.violations import broken_at

PerWorker: Any = scalar_or_per_worker(Quantity)


def of_all(per_worker: float | tuple[float, ...], workers: int) -> float:
    """Return the total over the first `workers` workers, given one shared value or one value per worker."""
    return sum(per_worker[:workers]) if isinstance(per_worker, tuple) else per_worker * workers


class Prices(Frozen):
    """The prices of workers and traffic. Workers are billed for the whole run, even while waiting or down.

    Servers are not billed.

    Attributes:
        worker_per_hour: The hourly price of a worker: one number, a list with one number per worker, or an amount
            with its currency, such as `$2.49/hr`.
        sent_per_gb: The price per 10⁹ bytes sent.
        between_regions_per_gb: The price per 10⁹ bytes sent to another region or continent. It replaces `sent_per_gb`
            for that traffic.
        currency: The name of the currency, shown in tables and figures.
    """

    worker_per_hour: PerWorker
    sent_per_gb: Quantity = 0.0
    between_regions_per_gb: Quantity | None = None
    currency: Annotated[str, must("a short name, such as EUR", lambda name: name.isprintable() and len(name) < 13)] = ""

    @model_validator(mode="before")
    @classmethod
    def _price_as_printed(cls, data: Any) -> Any:
        if not isinstance(data, dict) or not isinstance(text := data.get("worker_per_hour"), str):
            return data
        try:
            amount, currency = price_per_hour(text)
        except InputError as error:
            raise broken_at(("worker_per_hour",), text, str(error)) from None
        return {"currency": currency, **data, "worker_per_hour": amount}
