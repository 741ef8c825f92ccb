from __future__ import annotations

from typing import Literal

from gossim.algorithms import (
    Algorithm,
    AnyCompression,
    ErrorFeedback,
    Message,
    NoCompression,
    Process,
    Reply,
    Server,
    Settings,
    Worker,
)
from gossim.schema import Index, Positive, Timeout


class SSP(Algorithm):
    """Stale synchronous parallel: Downpour SGD that limits how far a worker can run ahead of the slowest worker.

        algorithm: {name: ssp, staleness: 3, gradient_scale: 0.25}

    Use it to interpolate between synchronous and asynchronous SGD by varying `staleness`. It needs a server, and
    tolerates no lost message.

    The update is that of `downpour`, but the server can hold back its reply. Let k = `staleness`. When a worker sends
    its n-th gradient, it gets no reply until every worker has sent at least n − k gradients.

    - `staleness: 0` is synchronous. With a `gradient_scale` of 1/M and plain SGD, it takes the same steps as
      `allreduce`.
    - `staleness: null` sets no bound, which gives `downpour`.

    A failed worker would block all others. After holding back a reply for `timeout_s` seconds, the server therefore
    ignores all workers that are down, until they recover. Losses are evaluated at the server's parameters.

    Cost per step: one parameter vector in each direction, all through the server's link.
    Evidence: official code read. sailing-pmls/bosen (06cb589,
    `src/petuum_ps/consistency/ssp_consistency_controller.cpp`) has the same bound on the staleness. That project,
    Bösen, is a later parameter server, to which the paper's first author contributes.
    Differences: gossim has no cache. A worker in Bösen reads its cached parameters until they are too stale, and adds
    its own updates to them. In gossim, a worker waits for a round trip after every gradient, and gets fresher
    parameters. gossim therefore understates the speed of SSP on slow links.
    Source: Ho et al. 2013, "More effective distributed ML via a stale synchronous parallel parameter server".

    Attributes:
        staleness: The number of gradients by which a worker may be ahead of the slowest one before the server delays
            its reply. With 0, the workers are synchronous. With null, there is no bound.
        timeout_s: The time in seconds after which the server stops waiting for a worker that is down. The server then
            ignores that worker until it recovers. This key is required if workers can fail.
    """

    family = "server"
    waits_for = "the server and the slowest worker"
    servers = 1
    one_rate = "runs the optimizer on its server"
    one_start = "replaces the workers' parameters by those of its server"
    all_messages = True
    cannot_skip = "counts each gradient of each worker"

    name: Literal["ssp"] = "ssp"
    staleness: Index | None
    gradient_scale: Positive = 1.0
    compression: AnyCompression = NoCompression()
    error_feedback: ErrorFeedback = 0.0
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        if w.alone:
            yield from w.local_steps()
        compress = w.compressor(self.compression, self.error_feedback)
        while True:
            asked = w.ask(
                w.server(), "step", compress((yield from w.compute_gradient(counts=False))), version=w.version
            )
            w.accept((yield asked))  # follows any late replies to requests from before a failure

    def step(self, server: Server, message: Message, reply: Reply) -> None:
        """Apply a gradient on the server, and reply with x̃ when no worker is too far behind."""
        server.step(message.vectors[0], self.gradient_scale, senders=[message.sender])
        if self.staleness is None:
            server.answer(message.sender, reply)
        else:
            server.answer_within(self.staleness, message.sender, reply, self.timeout_s)

    def unfit(self, settings: Settings) -> str | None:
        if settings.faults and settings.workers > 1 and self.timeout_s is None:
            return "must have a timeout_s if workers can fail: the server would wait for the gradients of a failed one"
        return None
