"""The nodes of a simulated cluster: workers and the parameter server.

`worker.Worker` is the interface in which algorithms are written. It is a chain of classes with one concern each, in
which a class may use those before it:

1. `node.Node`: a row of parameters, and a place on the network.
2. `valued.Valued`: vectors and scalars.
3. `mailbox.Mailbox`: sending and receiving them.
4. `messaging.Messaging`: messages with the mixing weight α.
5. `rounds.Rounds`: exchanges with neighbours in rounds.
6. `rpc.Asking`: requests and replies.
7. `recovery.Recovering`: crashes and recovery.
8. `computing.Computing`: compute time and optimizer steps.
9. `local_steps.WithLocalSteps`: several steps as one event.
10. `gradients.WithGradients`: gradients as vectors.
11. `gossip.Gossiping`: averages with neighbours.
"""
