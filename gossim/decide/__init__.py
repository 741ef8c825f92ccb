"""Help with choosing an algorithm: advice for one cluster, and a ranking on fixed benchmarks.

`gossim advise` converts a user's measurements to a scenario (`question`), and `advise` answers it: `lineup` selects the
`candidates` that fit the cluster, `timing` measures their step times (in runs that `run_length` and `short_runs` plan),
and `training` tunes and trains them, all in one `workspace`. An `outcome` says what follows from one such comparison.
The `answer` presents the outcomes, with `wording`, `answer_tables` and `answer_page`.

`gossim rank` is in the package `ranking`, and `gossim map` in `soonest_map` and `map_figure`.
"""
