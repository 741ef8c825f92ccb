"""The baselines that gossim adds to a comparison, including the optimized variants of synchronous SGD.

`--controls`, the map, the ranking and the advice all take their candidates from here. Synchronous SGD gets the fastest
collective, and may use backup workers or leave out workers with slow processors or links (`synchronous`). It may also
accumulate gradients, and give fast workers larger batches (`batches`). `arms` builds the resulting arms.
"""
