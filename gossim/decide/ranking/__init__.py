"""`gossim rank`: tune every entrant on every benchmark with the same budget, then evaluate it on held-out seeds.

The `rules` turn one of the `entrants` and a benchmark into a scenario and a grid. `search` tunes and evaluates it,
which gives a `score`. The `directory` stores the scores, and the `page` shows them with their `findings`. A directory
that gossim 0.2 started continues under `rules_0_2`.
"""
