"""Tune and evaluate algorithms on a grid of clusters. `gossim map` and `gossim rank` build on this.

A command describes each arm in a cell as a `candidate`. The local `search` moves along its `axes` by racing `trials`,
and the best values are evaluated, which gives a `score`. The `store` keeps these results, and runs what is missing.
"""
