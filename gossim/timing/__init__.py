"""The timing plane: a discrete-event simulation of the cluster, built on SimPy.

It decides when things happen, and which parameter vectors are combined with which weights. It never touches a tensor:
it emits a program (`gossim.program`) for the numeric plane to execute, and a summary from which the result tables are
built. Numbers come back only if an algorithm reads a value.

Each subsystem imports only from those after it in this list: `world` (builds and runs one simulation), `nodes` (workers
and servers), `collectives` (all-reduces), `state` (shared context and counters), `inspection` (what an algorithm's code
may do), `network` (messages and links), `vectors` (the values with which algorithms compute), `core` (simulated
time), and `settings` (the validated sections of an arm).
"""
