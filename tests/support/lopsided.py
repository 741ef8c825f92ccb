"""Scenarios in which no wrong formula can agree with the right one by symmetry."""

LOPSIDED = {
    "workers": 10,
    "seed": 3,
    "repeats": 5,
    "until": {"time_s": 5.9},
    "target": {"test_loss": 1.5},
    "problem": {"model": "logistic", "data": "digits", "batch_size": 6},
    "optimizer": {"learning_rate": 0.4},
    "compute": {
        "time_s": {"distribution": "gamma", "a": 4, "scale": 0.03},
        "stragglers": [{"workers": [6], "factor": 3}, {"name": "random_slowdown", "probability": 0.05, "factor": 3}],
    },
    "network": {"latency_s": 0.004, "bandwidth_bytes_per_s": 400_000, "sharing": "fair"},
    "faults": [{"name": "crash", "workers": [2], "at_s": 2.0, "back_after_s": 1.3, "parameters": "kept"}],
    "heartbeat_timeout_s": 0.3,
    "probe": {"every_s": 0.17},
    "arms": {
        "push": {"algorithm": {"name": "gosgd_push", "push_probability": 0.6}},
        "local": {"algorithm": {"name": "local_sgd", "period": 3}},
        "sync": {"algorithm": "allreduce", "optimizer": {"learning_rate": 0.9}},
    },
}
"""Gossip loses weight in the crash, and the other arms continue without the worker."""

CONVEX = {
    "workers": 9,
    "seed": 2,
    "repeats": 4,
    "until": {"steps": 30},
    "problem": {"model": "linear", "data": {"name": "diabetes", "standardize": True}, "l2": 0.5, "batch_size": 5},
    "optimizer": {"learning_rate": 0.03},
    "compute": LOPSIDED["compute"],
    "network": {"latency_s": 0.004, "bandwidth_bytes_per_s": None},
    "probe": {"every_s": 0.37, "suboptimality": True},
    "arms": {"push": LOPSIDED["arms"]["push"], "sync": {"algorithm": "allreduce"}},
}
"""The arms do equal work in unequal times, and Σα stays 1."""

PERIODIC = CONVEX | {
    "until": {"time_s": 9.0},
    "compute": {"time_s": 0.1},
    "network": {"latency_s": 0, "bandwidth_bytes_per_s": None},
    "probe": {"every_s": 0.6, "suboptimality": True},
    "arms": {"push": LOPSIDED["arms"]["push"], "local": LOPSIDED["arms"]["local"], "sync": CONVEX["arms"]["sync"]},
}
"""Every probe sees local SGD just after an average, and no difference between the arms is significant."""
