"""Run a scenario on real processes and in real time (`gossim run --real`).

The `controller` process runs the simulator's event loop, and with it the algorithm's code, against the wall clock. Each
worker or server is a `member` process that stores its parameter vectors (`vectors`), computes gradients (`stepper`) and
takes part in all-reduces (`allreduce`). `placement` translates the program's operations to commands for the members.
The controller sends these and receives reports through `contacts`, and logs them in a `journal` that is evaluated after
the run. `launch` and `rendezvous` start and connect the processes, `wire` carries messages over gloo, and `plain`
serializes them.
"""
