"""The schedules of sgp.yaml and muloco.yaml. Add the factories that return the authors' models and data."""

import math


def staircase(step, per_epoch, nodes):
    epoch, in_epoch = divmod(step, per_epoch)
    if epoch >= 5:
        return 0.1 ** sum(epoch >= milestone for milestone in (30, 60, 80))
    counted = step - in_epoch % 100 + 1
    return (1 + (nodes - 1) * counted / (5 * per_epoch)) / nodes


def early_warmup(step, warmup, total):
    if step < warmup:
        return (step + 1) / warmup
    return 0.1 + 0.45 * (1 + math.cos(math.pi * (step - warmup) / (total - warmup)))
