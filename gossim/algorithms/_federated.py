"""Base classes for the algorithms with `clients_per_round`: in synchronous rounds, and asynchronous."""

from __future__ import annotations

from collections.abc import Generator
from typing import Any, Literal

from pydantic import model_validator

from ..cluster.collectives.standard import ParameterServer, RingCollective
from ..schema.violations import broken_at
from ..settings import Settings
from ..sim.nodes.clients import Clients
from ..sim.nodes.server import Server
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._clients import SamplesClients
from ._families import LocalStepsWithServer, Overlapping


class FederatedRounds(SamplesClients, Overlapping):
    """Base class for algorithms that average over all workers with a collective, or over sampled clients on a server.

    `client_sampling` selects how the `clients_per_round` are drawn:

    - `uniform`: without replacement. Their mean is weighted as `problem.weighting` says.
    - `by_samples`: with replacement, in proportion to their samples. Each draw counts equally in the mean. A client
      that is drawn twice trains once, and counts twice.
    """

    client_sampling: Literal["uniform", "by_samples"] = "uniform"

    @model_validator(mode="after")
    def _sampling_requires_a_count(self) -> FederatedRounds:
        if self.draws_by_samples and self.clients_per_round is None:
            raise broken_at(("client_sampling",), self.client_sampling, "needs clients_per_round")
        return self

    @property
    def draws_by_samples(self) -> bool:
        return self.client_sampling == "by_samples"

    def averages_all_workers(self, settings: Settings) -> bool:
        """Return whether every worker takes part in every average."""
        return self.clients_per_round is None and not self.goes_on_without(settings)

    def unfit(self, settings: Settings) -> str | None:
        if self.samples_clients(settings.workers):
            return self.unfit_sampling(settings)
        return self.unfit_since_last(settings) or super().unfit(settings)

    def unfit_sampling(self, settings: Settings) -> str | None:
        if self.draws_by_samples and not (settings.problem and settings.problem.weighting == "samples"):
            return "client_sampling = by_samples: needs problem.weighting: samples, which is the loss that it minimizes"
        if self.buckets is not None:
            return f"clients_per_round = {self.clients_per_round}: cannot be combined with buckets"
        if settings.restart and self.uses_restart():
            return f"clients_per_round = {self.clients_per_round}: cannot be combined with restart; set a timeout_s"
        return super().unfit_sampling(settings)

    def cautions(self, settings: Settings) -> list[str]:
        cautions = super().cautions(settings)
        is_default_or_server = self.collective == RingCollective() or isinstance(self.collective, ParameterServer)
        if self.samples_clients(settings.workers) and not is_default_or_server:
            return [*cautions, "collective has no effect, because sampled clients send to a server"]
        return cautions

    def mean_of_round(
        self, server: Server, clients: Clients, mean: int, reduction_s_per_byte: float = 0.0
    ) -> Generator[Any, Any, bool]:
        """Run one round, and set the row `mean` to the mean of its updates. Use `yield from`.

        Returns:
            Whether any update was in time.
        """
        updates = yield from clients.round(server.version, server.row)
        if reduction_s_per_byte:
            yield clients.clock.wait(reduction_s_per_byte * len(updates) * server.context.message_bytes)
        server.combine(mean, *((weight, update.row) for weight, update in updates))
        for _, update in updates:
            server.use_up(update)
        server.version += 1
        return bool(updates)


@declare(Capability.EPOCHS_BY_STEPS)
class ConcurrentClients(SamplesClients, LocalStepsWithServer):
    """Base class for asynchronous algorithms in which `clients_per_round` is the concurrency.

    That many clients train at a time. When an update arrives, the server sends its x to a random idle worker, instead
    of replying to the sender. It replaces a client that has failed at the next multiple of `timeout_s`.
    """

    def unfit(self, settings: Settings) -> str | None:
        return self.unfit_sampling(settings) if self.samples_clients(settings.workers) else super().unfit(settings)

    def worker(self, w: Worker) -> Process:
        if self.samples_clients(w.workers):
            yield from self.train_as_client(w, self.local_steps, self.sends_change)
        else:
            yield from super().worker(w)

    def run_server(self, server: Server, clients: Clients) -> Process:
        places = [clients.clock.process(self._keep_one_training(server, clients)) for _ in range(clients.count)]
        yield clients.clock.all_of(places)

    def _keep_one_training(self, server: Server, clients: Clients) -> Process:
        while True:
            if update := (yield from clients.one(server.row)):
                self.arrived(server, update, _no_reply)


def _no_reply(*rows: int, **options: Any) -> None:
    """Send nothing: the next client gets the server's x."""
