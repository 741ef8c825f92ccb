"""Inspect an algorithm's code, to decide whether the simulator's shortcuts are safe for it.

`code` and `effects` read it before a run, and `capabilities` has the guarantees that follow or that it declares.
`watch`, `global_draws` and `call_sites` observe it during a run.
"""
