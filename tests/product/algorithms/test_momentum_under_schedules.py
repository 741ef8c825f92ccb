"""`qg_dsgdm`, `decentlam` and `slowmo` scale their momentum by the learning rate, wherever that rate comes from."""

import numpy as np
import pytest
import torch
from torch.optim import SGD, lr_scheduler

import gossim
from support.averaging import EXACT, IN_STEP, Quadratics, ring
from support.commands import gossim_command
from support.published import Rate
from support.scenarios import DIGITS, scenario

M, BETA, STEPS = 4, 0.7, 16
ALGORITHMS = {
    "qg_dsgdm": {"name": "qg_dsgdm", "beta": BETA},
    "decentlam": {"name": "decentlam", "beta": BETA},
    "slowmo": {"name": "slowmo", "slow_momentum": BETA, "period": 1},
}
EACH = pytest.mark.parametrize("name", ALGORITHMS)

ETA = Rate(start=0.0)
TASK = Quadratics(M)
CLUSTER = IN_STEP | TASK.sections | {"until": {"time_s": STEPS}, "topology": "ring", "optimizer": ETA.section()}


def values_of(algorithm, **sections):
    sections = CLUSTER | {"probe": {"every_s": 1, "values": True}} | sections
    return gossim.run(scenario(algorithm=algorithm, **sections), quiet=True).values()


def by_hand(name, x, steps):
    """Return all x after these steps, of which the first has no momentum."""
    mixing = np.full((M, M), 1 / M) if name == "slowmo" else ring(M)
    m = 0
    for rate in map(ETA, steps):
        if name == "qg_dsgdm":
            new = mixing @ (x - rate * (TASK.gradients(x) + BETA * m))
            m = BETA * m + (1 - BETA) * (x - new) / rate
            x = new
        else:
            m = BETA * m + (x - mixing @ (x - rate * TASK.gradients(x))) / rate
            x = x - rate * m
    return x


@EACH
def test_a_later_phase_uses_only_the_rates_of_its_own_steps(name):
    phases = [{"algorithm": "allreduce", "until": {"steps": 3}}, {"algorithm": ALGORITHMS[name]}]
    x = values_of({"name": "phases", "phases": phases})
    np.testing.assert_allclose(x[-1], by_hand(name, x[3], range(3, STEPS)), **EXACT)


@EACH
def test_a_copy_follows_the_schedule(name, folder):
    assert gossim_command("new", name, "--out", "copied.py", cwd=folder).returncode == 0
    copy = ALGORITHMS[name] | {"name": f"copied:{gossim.algorithms.ALGORITHMS[name].__name__}"}
    np.testing.assert_allclose(values_of(copy)[-1], by_hand(name, TASK.start, range(1, STEPS)), **EXACT)


@pytest.mark.parametrize("name", ["qg_dsgdm", "decentlam"])
def test_a_crash_discards_the_momentum_and_the_rates_of_the_unfinished_round(name):
    """The rate drops while the only worker is down. It then continues like a new run at the lower rate."""
    algorithm = ALGORITHMS[name] | {"local_steps": 3, "timeout_s": 1}
    model = {"name": "quadratic", "dim": 2}
    dropping = {"learning_rate": 0.05, "schedule": {"name": "milestones", "at_s": [6]}}
    crash = {"name": "crash", "workers": [0], "at_s": 5.5, "back_after_s": 1.5, "parameters": "kept"}
    alone = {"workers": 1, "topology": "complete", "unused": "warn"}
    x = values_of(algorithm, **alone, problem={"model": model}, optimizer=dropping, faults=[crash])

    restarted = {"model": model | {"start": x[7, 0].tolist()}}
    expected = values_of(algorithm, **alone, problem=restarted, optimizer={"learning_rate": 0.005})
    np.testing.assert_allclose(x[7:], expected[:-7], **EXACT)


@pytest.mark.parametrize("collective", ["ring", {"name": "ring", "events": True, "barrier": False}], ids=str)
def test_slowmo_averages_the_rates_of_a_schedule_in_seconds(collective):
    """A straggler takes its steps later, and so at lower rates. The workers still end each period at one point."""
    algorithm = ALGORITHMS["slowmo"] | {"collective": collective}
    compute = {"time_s": 0.25, "stragglers": [{"workers": [0], "factor": 4}]}
    optimizer = {"learning_rate": 0.05, "schedule": {"name": "linear", "over_s": 20}}
    x = TASK.start
    u = 0
    for second in range(STEPS):
        rates = 0.05 * (1 - (second + np.array([1, 0.25, 0.25, 0.25])) / 20)
        u = BETA * u + rates @ TASK.gradients(x) / M / rates.mean()
        x = x - rates.mean() * u
    np.testing.assert_allclose(values_of(algorithm, compute=compute, optimizer=optimizer)[-1], x, **EXACT)


def on_digits(model):
    evaluate = {"train_samples": 8, "test_samples": 8}
    return {"model": model, "data": DIGITS, "batch_size": 4, "evaluate": evaluate}


@pytest.mark.system
@pytest.mark.sample("qg_dsgdm")
@EACH
def test_groups_and_a_scheduler_of_pytorch_follow_the_same_schedule(name):
    model = torch.nn.Sequential(torch.nn.Flatten(), torch.nn.Linear(64, 10)).double()
    weight, bias = model.parameters()
    problem = on_digits(model)
    plain = values_of(ALGORITHMS[name], problem=problem)

    # The groups differ too little to change the result, but each has its own optimizer.
    grouped = ETA.section() | {"groups": [{"ndim": 1, "weight_decay": 1e-15}]}
    sgd = SGD([{"params": [weight]}, {"params": [bias], "weight_decay": 1e-15}], lr=0.05)
    for optimizer in (grouped, (sgd, lr_scheduler.LambdaLR(sgd, ETA.factor), "step")):
        np.testing.assert_allclose(values_of(ALGORITHMS[name], problem=problem, optimizer=optimizer), plain, **EXACT)


@EACH
def test_a_group_with_its_own_schedule_is_rejected_before_the_run(name):
    late_drop = {"name": "milestones", "at_steps": [1000]}
    optimizer = {"learning_rate": 0.05, "groups": [{"ndim": 1, "schedule": late_drop}]}
    with pytest.raises(gossim.ScenarioError, match=r"optimizer.groups.0.schedule = milestones: .* one learning rate"):
        scenario(algorithm=ALGORITHMS[name] | {"local_steps": 5}, problem=on_digits("logistic"), optimizer=optimizer)


@pytest.mark.system
def test_a_scheduler_whose_groups_differ_is_rejected_or_stops_a_run_of_unknown_length():
    model = torch.nn.Sequential(torch.nn.Flatten(), torch.nn.Linear(64, 10)).double()
    sgd = SGD([{"params": [tensor]} for tensor in model.parameters()], lr=0.05)
    scheduler = lr_scheduler.LambdaLR(sgd, [lambda step: 1, lambda step: 0.9**step])
    sections = {"algorithm": ALGORITHMS["qg_dsgdm"], "problem": on_digits(model), "optimizer": (sgd, scheduler, "step")}
    with pytest.raises(gossim.ScenarioError, match="no function for each group"):
        scenario(**sections, until={"steps": 10})
    with pytest.raises(gossim.RunError, match="give all groups the same schedule"):
        gossim.run(scenario(**sections, until={"time_s": 2}))
