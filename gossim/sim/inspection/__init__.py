"""What an algorithm's code may do, which decides whether it can take a faster path.

`code` and `effects` read it before a run, and `capabilities` has the guarantees that follow or that it declares.
`watch`, `global_draws` and `call_sites` observe it during a run.
"""
