"""`gossim rank`: screen the entrants on each benchmark, tune the best in full, and evaluate them on held-out seeds.

The `rules` turn one of the `entrants` and one of the `benchmarks` into a scenario and a grid, and select the finalists.
The `search` runs `trials`, which gives a `score`. The `directory` stores the scores, and the `page` shows them with a
`chart`, their `findings` and a trivial `baseline`. A directory that gossim 0.2 or 0.3 started continues under
`rules_0_2`, or under `rules_0_3` with `search_0_3`. All rules share a `base`.
"""
