"""Draw two to four sites that fail and stall in turn, so that often only a stale one is up."""

from support.drawn_scenarios import pick


def drawn_churn(random, algorithm):
    """Return the sections of a scenario that describe its cluster, its end and its only arm."""
    workers = pick(random, (2, 2, 3, 3, 4))
    algorithm = dict(algorithm)
    sections = {
        "workers": workers,
        "until": pick(random, ({"time_s": 45}, {"time_s": 45}, {"steps": 150})),
        "compute": {"time_s": 0.1, "stragglers": []},
        "network": {"latency_s": pick(random, (0, 0.01, 0.1))},
        "arms": {"arm": {"algorithm": algorithm}},
    }

    # `local_sgd` averages a model that has been kept or has stalled, by design. That can halve the work.
    averages_stale_models = algorithm["name"] == "local_sgd"
    returns = "fetched" if averages_stale_models else pick(random, ("kept", "kept", "fetched", "mixed", None))
    if returns:
        sections["faults"] = _drawn_faults(random, workers, returns)
        if random.random() < 0.15:
            sections["regroup_s"] = 0.3

    noticed_by = pick(random, ("detector", "detector", "timeout", "both")) if returns else "timeout"
    if noticed_by != "timeout":
        sections["heartbeat_timeout_s"] = 0.2
    if noticed_by != "detector" or algorithm.get("base") == "dpsgd":
        algorithm["timeout_s"] = pick(random, (0.05, 0.5))

    stragglers = sections["compute"]["stragglers"]
    if random.random() < 0.4:
        stragglers.append({"workers": [int(random.integers(workers))], "factor": pick(random, (1.5, 3))})
    if not averages_stale_models and (not returns or random.random() < 0.2):
        stragglers += _drawn_stalls(random, workers)

    if random.random() < 0.2:
        sections["network"]["partitions"] = [{"groups": [[0], list(range(1, workers))], "from_s": 12, "until_s": 20}]
    if random.random() < 0.2:
        algorithm["collective"] = pick(random, ("parameter_server", "tree"))
    return sections


def _drawn_faults(random, workers, returns):
    churn = {"name": "churn", "mean_up_s": pick(random, (3, 6)), "mean_down_s": pick(random, (2, 6, 6))}
    if returns == "mixed":
        others = {"workers": list(range(1, workers)), "parameters": pick(random, ("kept", "fetched"))}
        faults = [churn | {"workers": [0], "parameters": "reset"}, churn | others]
    else:
        faults = [churn | {"parameters": returns}]

    if random.random() < 0.2:
        faults.append({"name": "crash", "workers": [workers - 1], "at_s": float(random.uniform(10, 40))})
    return faults


def _drawn_stalls(random, workers):
    """Return stalls of a few seconds. Each begins about when the one before it ends."""
    stalls = []
    start_s = 1.0
    for number in range(8):
        length_s = float(random.uniform(3, 9))
        during = {"from_s": start_s, "until_s": start_s + 0.35}
        stalls.append({"name": "temporary", "workers": [number % workers], "factor": round(10 * length_s), **during})
        start_s += length_s + float(random.uniform(-0.5, 0.5))
    return stalls
