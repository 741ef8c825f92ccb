"""The names that gossim's own measures have. A scenario can refer to them, but not give them to a custom measure."""

MEAN_DISTANCE = "mean_consensus_distance"
"""In `probes`, the mean consensus distance since the previous probe. In a summary, that of the whole run."""

RESERVED = frozenset(
    {
        *("arm", "seed", "time_s", "gradient_steps", "bytes_sent", "bytes_carried", "messages_sent"),
        *("consensus_distance", "consensus_max", "consensus_variance", "mean_error"),
        *("alpha_sum", "alpha_in_flight", "alpha_lost", "train_loss", "test_loss", "test_accuracy"),
        *("cost", "energy_kwh", "goodput"),
        *("steps_per_s", "idle_share", "seeds", "finished", "diverged", "reached", "status", "chosen", "name"),
        *("time_to_target_s", "cost_to_target", "energy_to_target_kwh", "bytes_to_target", "hold_probes"),
        *("time_to_model_s", "cost_to_model", "energy_to_model_kwh", "bytes_to_model", "median_time_to_model_s"),
    }
)
"""The names that `probes`, summaries and the tables of sweeps and trials already use, besides losses and metrics.

`MEAN_DISTANCE` is not among them, because a stored run may have a custom measure of that name.
"""

LOGGED = "logged_"
"""The prefix of the columns that summarize `w.log`."""
