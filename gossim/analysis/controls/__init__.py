"""The controls of a comparison: no communication, one worker, and the synchronous baselines."""
