"""Inspect an algorithm's code, to decide whether the simulator's shortcuts are safe for it.

`code` and `effects` read it before a run, and `capabilities` has the guarantees that follow or that it declares.
`watch`, `global_draws` and `call_sites` observe it during a run.

Inspection can change results in these ways:

- The shortcuts may round differently.
- `effects` decides whether a custom algorithm has a preview. The preview tells whether the workers share their rounds,
  on which their learning rates depend. `effects` also decides whether a run measures the workers' shares.
- `call_sites` decides which calls are averaged together after a failure.
- `code` decides whether a subclass of a built-in algorithm gets a server that samples clients.
- A declared capability determines how `until.epochs` counts.
"""
