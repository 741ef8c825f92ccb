"""`gossim rank`: try all algorithms on each benchmark, tune the best ones thoroughly, and evaluate them on new seeds.

The `rules` turn one of the `entrants` and one of the `benchmarks` into a candidate of `decide.study`, and select the
finalists. The `directory` runs them, and the `page` shows their scores with a `chart`, their `findings` and a trivial
`baseline`.
"""
