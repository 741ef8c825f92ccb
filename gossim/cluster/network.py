"""The `network` section of a scenario: latency, bandwidth and loss between workers."""

from __future__ import annotations

from typing import Annotated, Any

from pydantic import GetJsonSchemaHandler, ValidationInfo, field_validator, model_validator

from ..schema.bounds import Bounds
from ..schema.fields import (
    AS_TUPLE,
    AS_WHOLE,
    Frozen,
    Lasting,
    Quantity,
    named,
)
from ..schema.violations import broken_at, violations
from .bandwidth import UpDown
from .durations import DurationDistribution
from .latency import Latency, LatencyMatrix, Regions
from .link_rates import PAIRED, Bandwidth
from .message_loss import AnyLoss, MessageLoss, NetworkPartition
from .over_time import OverTime
from .pair_rates import BandwidthMatrix, RegionBandwidth
from .places import ByPlace, Places

SHARINGS = ("none", "fifo", "fair")
"""How simultaneous transfers of a worker share its links; implemented in `gossim.sim.network.link_sharing`."""


class NetworkSettings(Frozen):
    """The network between the workers.

    Attributes:
        latency_s: Seconds, a distribution from which each directed link draws its latency once, a matrix from a file,
            regions, or measurements over time.
        jitter_s: A distribution of additional seconds per message.
        bandwidth_bytes_per_s: What each worker can send and receive: a number, `up` and `down`, rates of pairs,
            measurements over time, `trace`, or null for unlimited.
        efficiency: The share of the bandwidth that is payload.
        sharing: How simultaneous transfers share a link.
        message_overhead_s: Additional seconds for each message with parameters, and for each round of a collective.
        after_idle_s: Additional seconds if a connection has been idle for `resend_timeout_s`, as in TCP's slow start.
        message_bytes: The size of one parameter vector; by default that of the model.
        loss: The probability that a message is lost, or a model of losses.
        partitions: Groups that cannot reach each other for a time.
        resend: Whether lost messages are sent again until they arrive.
        resend_timeout_s: The time between the expected arrival of a lost message and its retransmission.
        places: The workers on each continent. Latency and bandwidth are then by default those measured between them.
    """

    latency_s: Latency
    jitter_s: DurationDistribution | None = None
    bandwidth_bytes_per_s: Bandwidth
    efficiency: Annotated[float, Bounds("> 0 and <= 1", gt=0, le=1)] = 1.0
    sharing: Annotated[str, named("sharing", SHARINGS)] | None = None
    message_overhead_s: Quantity = 0.0
    after_idle_s: Quantity = 0.0
    message_bytes: Annotated[int, Bounds("from 1 to 2**40", ge=1, le=2**40), AS_WHOLE] | None = None
    loss: AnyLoss | None = None
    partitions: Annotated[tuple[NetworkPartition, ...], AS_TUPLE] = ()
    resend: bool = False
    resend_timeout_s: Lasting = 0.2
    places: Places | None = None

    @model_validator(mode="before")
    @classmethod
    def _links_of_places(cls, data: Any) -> Any:
        if not isinstance(data, dict) or data.get("places") is None:
            return data
        links = {}
        for key in ("latency_s", "bandwidth_bytes_per_s"):
            own = data.get(key, {})
            if isinstance(own, dict) and {*own} <= {"places", "up", "down"}:
                links[key] = own | {"places": {} if violations(Places, data["places"]) else data["places"]}
        return {"sharing": "fair", **data, **links}

    @field_validator("bandwidth_bytes_per_s")
    @classmethod
    def _align_matrices(cls, bandwidth: Any, info: ValidationInfo) -> Any:
        if not isinstance(bandwidth, BandwidthMatrix):
            return bandwidth
        latency = info.data.get("latency_s")
        return bandwidth.aligned_with(latency if isinstance(latency, LatencyMatrix) else None)

    @classmethod
    def __get_pydantic_json_schema__(cls, schema: Any, handler: GetJsonSchemaHandler) -> dict[str, Any]:
        described = handler(schema)
        if required := (own := handler.resolve_ref_schema(described)).pop("required", None):
            own["anyOf"] = [{"required": required}, {"required": ["places"]}]
        return described

    def regions(self) -> dict[int, int]:
        """Return the number of each node's place or region; empty if the network has none."""
        if self.places:
            return {node: self.places.of(node) for node in range(self.places.workers + 1)}
        for section in (self.bandwidth_bytes_per_s, self.latency_s):
            if isinstance(section, RegionBandwidth | Regions):
                return {node: number for number, region in enumerate(section.regions) for node in region}
        return {}

    @model_validator(mode="after")
    def _something_arrives(self) -> NetworkSettings:
        if self.resend and self.share_lost == 1:
            told = self.loss.model_dump(mode="json") if isinstance(self.loss, MessageLoss) else self.loss
            raise broken_at(("loss",), told, "loses every message, but network.resend sends them until they arrive")
        return self

    @property
    def limited(self) -> bool:
        """Whether the bandwidth of any worker is limited."""
        width = self.bandwidth_bytes_per_s
        return (width.up, width.down) != (None, None) if isinstance(width, UpDown) else width is not None

    @property
    def latency_changes(self) -> bool:
        """Whether the latency changes with time."""
        return isinstance(self.latency_s, OverTime)

    @property
    def differs(self) -> bool:
        """Whether links can have different latencies or bandwidths at the same time."""

        def alike(value: Any) -> bool:
            return value is None or isinstance(value, int | float) or (isinstance(value, OverTime) and not value.worker)

        return not (alike(self.latency_s) and alike(self.bandwidth_bytes_per_s))

    @property
    def shared(self) -> str:
        """How simultaneous transfers share links; `none` if no bandwidth is limited."""
        return self.sharing or "none"

    @property
    def share_lost(self) -> float:
        """The share of all messages that is lost in the long run, without partitions."""
        return self.loss.share_lost if isinstance(self.loss, MessageLoss) else (self.loss or 0.0)

    @property
    def loses(self) -> bool:
        """Whether a message can be lost for good."""
        return (self.share_lost > 0 or bool(self.partitions)) and not self.resend

    @property
    def uneven(self) -> bool:
        """Whether messages of the same size can take different times on the same link, or be lost on the way."""
        return self.jitter_s is not None or self.share_lost > 0 or bool(self.partitions)

    def unfit(self, workers: int) -> tuple[str, str] | None:
        """Return the key that does not fit this number of workers, and why, or None if all fit."""
        for key in ("latency_s", "bandwidth_bytes_per_s"):
            value = getattr(self, key)
            rule = (
                value.unfit(workers)
                if isinstance(value, (LatencyMatrix, Regions, ByPlace, UpDown, OverTime, *PAIRED))
                else None
            )
            if rule:
                return key, rule
        return None
