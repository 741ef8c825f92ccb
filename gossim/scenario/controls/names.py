"""The reserved names of the controls, and what each means."""

from __future__ import annotations

from ..scenario import Scenario

NO_COMMUNICATION = "no_communication"
ONE_WORKER = "one_worker"
SYNC_BEST = "sync_best"
SYNC_BACKUP = "sync_backup"
SYNC_WITHOUT_SLOW = "sync_without_slow"
SYNC_BALANCED = "sync_balanced"
SYNC_ACCUMULATE = "sync_accumulate"
SYNC_NESTEROV = "sync_nesterov"
LOCAL_DELAYED = "local_delayed"
LOCAL_TIMED = "local_timed"

WITHOUT_COMMUNICATION = (NO_COMMUNICATION, ONE_WORKER)
SYNCHRONOUS = (SYNC_BEST, SYNC_BACKUP, SYNC_WITHOUT_SLOW, SYNC_BALANCED, SYNC_ACCUMULATE, SYNC_NESTEROV)
BASELINES = (*SYNCHRONOUS, LOCAL_DELAYED, LOCAL_TIMED)
CONTROLS = (*WITHOUT_COMMUNICATION, *BASELINES)

MEANINGS = {
    NO_COMMUNICATION: "averages the models only once, at the end",
    ONE_WORKER: "trains alone",
    SYNC_BEST: "waits for all workers, but uses an optimized all-reduce",
    SYNC_BACKUP: "drops late gradients",
    SYNC_WITHOUT_SLOW: "leaves out the slow workers",
    SYNC_BALANCED: "gives faster workers larger batches",
    SYNC_ACCUMULATE: "accumulates gradients",
    SYNC_NESTEROV: "adds Nesterov momentum",
    LOCAL_DELAYED: "is local SGD that computes while it averages",
    LOCAL_TIMED: "is local SGD that averages at fixed time intervals",
}
"""What each control does, as a phrase that follows its name."""

WITH_OWN_MODELS = {NO_COMMUNICATION: "lets each worker train alone", ONE_WORKER: "trains on all their data"}
"""The `MEANINGS` that change if the workers came with their own data."""

REPLACEABLE = (SYNC_BALANCED, SYNC_ACCUMULATE, SYNC_NESTEROV, LOCAL_DELAYED, LOCAL_TIMED)
"""The controls that give way to a user's arm of the same name."""


def controls_in(scenario: Scenario) -> list[str]:
    """Return the arms that were added as controls. They follow the user's arms."""
    names = list(scenario.arms)
    first = names.index(NO_COMMUNICATION) if NO_COMMUNICATION in names else len(names)
    return [name for name in names[first:] if name in CONTROLS]
