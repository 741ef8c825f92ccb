"""The nodes of a simulated cluster: workers and the parameter server.

`worker.Worker` is the interface in which algorithms are written. It is assembled from one base class per concern:
messaging, rounds, remote calls, recovery, computation and local steps.
"""
