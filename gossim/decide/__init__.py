"""Help with choosing an algorithm: advice for one cluster, and a ranking on fixed benchmarks.

`gossim advise` converts a user's measurements to a scenario (`question`), selects the algorithms that fit the cluster
(`candidates`), tunes and runs them (`advise`, `run_length`), and formats the result (`answer`). `gossim rank` tunes and
runs its `entrants` on the benchmarks in tasks.yaml (`ranking`) and writes an HTML page (`ranking_page`). Both tune only
the learning rate, with the same budget for every algorithm, evaluate on held-out seeds, and compute ranks with
`standings`.
"""
