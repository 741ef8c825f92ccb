"""A rival with which the checks try to beat gossip: a server for which no worker waits."""

from __future__ import annotations

from gossim.algorithms import Algorithm, Message, Process, Reply, Server, Worker


class Hub(Algorithm):
    """Workers step locally, and exchange their progress with a server in the background.

    A worker sends the change Δ of its model since its last message. The server adds Δ/M to its own model, and replies
    with the result. The worker adopts that model, and adds the steps that it has taken in the meantime.

    Attributes:
        local_steps: The steps between two looks for the reply.
    """

    servers = 1

    local_steps: int = 1

    def worker(self, w: Worker) -> Process:
        shared = w.x
        yield from w.local_steps(self.local_steps)
        while True:
            reported = w.x
            asked = w.ask(w.server(), "add", reported - shared, reliable=True, meanwhile=True)
            while not asked.processed:
                yield from w.local_steps(self.local_steps)
            (shared,) = (yield asked).vectors
            w.x = shared + w.x - reported

    def add(self, server: Server, message: Message, reply: Reply) -> None:
        server.x += message.vectors[0] / server.workers
        reply(server.x)
