"""`gossim advise`: compare ways to train on a user's cluster, and recommend one.

`inputs` converts the user's measurements to a scenario, and the `advisor` answers it. `selection` chooses the
`candidates` that fit the cluster, `timing` measures their step times, and `training` tunes and trains them, all in one
`workspace`. An `outcome` says what follows from one such comparison. The `answer` presents the outcomes as `sentences`,
`tables`, `caveats` and a `page`.
"""
