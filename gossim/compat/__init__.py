"""Code that is needed only for programs and stored work from earlier releases.

One module here decides which rules apply to each kind of stored work. For new work, these are always the current ones.

- `run` and `sweep` ask `stored_form`, which recognizes the earlier `forms` of the shipped scenarios.
- `tune` and `--controls` ask `searches`, `advise` asks `advice`, `map` asks `maps`, and `rank` asks `rankings`.
- The earlier rules themselves are in `controls`, `map_entrants`, `sampling_0_8` and `advice_0_2` to `advice_0_12`.
- `releases` recognizes a release, and `earlier_work` keeps work that cannot continue beside its replacement.
- `unobserved` and `widened_inputs` interpret old tasks.
- `speedups_0_1` has a function that old examples import from `gossim.plots`.
"""
