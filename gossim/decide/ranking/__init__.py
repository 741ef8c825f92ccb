"""`gossim rank`: screen the entrants on each benchmark, tune the best in full, and evaluate them on held-out seeds.

The `rules` turn one of the `entrants` and one of the `benchmarks` into a candidate of `decide.study`, and select the
finalists. The `directory` runs them, and the `page` shows their scores with a `chart`, their `findings` and a trivial
`baseline`.
"""
