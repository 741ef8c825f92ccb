"""A parameter server.

`w.ask` names a method of your class. gossim calls it when the request arrives, with the receiving node, the message,
and a function that replies. It may be a generator, and the node may also be another worker. `WithServer` adds a
server and the field `timeout_s`, and requires a timeout if a reply can be lost.
"""

from gossim.algorithms import WithServer


class Asynchronous(WithServer):
    """Send each gradient to the server, which takes a step and replies with its parameters."""

    def worker(self, w):
        if w.alone:  # a single worker has no server
            yield from w.local_steps()
        while True:
            g = yield from w.compute_gradient()
            answer = yield w.ask(w.server(), "update", [g], self.timeout_s)
            if answer:
                w.x = answer.vectors[0]
            w.receive()  # drops replies that arrived after the timeout

    def update(self, server, message, reply):
        server.step(message.vectors[0])
        server.output = server.x
        reply(server.x)
