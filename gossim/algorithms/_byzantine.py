"""Which algorithms can run with which faulty workers."""

from __future__ import annotations

from ..cluster.byzantine import Stuck, most_faulty
from ..schema.violations import broken_at
from ..settings import Settings
from ._base import Algorithm
from ._compressing import Compressing
from ._fragments import InFragments


def check_byzantine(algorithm: Algorithm, settings: Settings) -> None:
    """Raise a validation error of the arm unless its section `byzantine` can be simulated faithfully."""
    rules = settings.byzantine
    problem = settings.problem
    faulty = most_faulty(rules, settings.workers)
    if not faulty:
        return
    shown = [rule.model_dump(mode="json", exclude_none=True) for rule in rules]
    elsewhere = "; set it to [] in this arm"
    if problem is None:
        raise broken_at(
            ("byzantine",), shown, f"has no effect without a problem, because it changes no times{elsewhere}"
        )
    if faulty == settings.workers:
        raise broken_at(("byzantine",), shown, f"may leave no sound worker to measure{elsewhere * (faulty == 1)}")
    for number, rule in enumerate(rules):
        if not rule.is_linear and rule.count(settings.workers) and (reason := _why_not_whole(algorithm)):
            advice = "so it cannot be given an arbitrary vector to send; use sign_flipped or scaled"
            raise broken_at(("byzantine", number, "name"), rule.name, f"'{algorithm.name}' {reason}, {advice}")
        if isinstance(rule, Stuck) and isinstance(rule.value, tuple):
            dim = problem.parameters() or problem.built_parameters()
            if len(rule.value) != dim:
                rule_text = f"must be one number, or a list with one for each of the model's {dim:,} parameters"
                raise broken_at(("byzantine", number, "value"), list(rule.value), rule_text)


def _why_not_whole(algorithm: Algorithm) -> str:
    """Return why a message is not one complete vector, as a phrase that follows the algorithm's name, or ""."""
    if isinstance(algorithm, Compressing) and algorithm.compresses:
        return "compresses its messages"
    if isinstance(algorithm, InFragments) and algorithm.fragments > 1:
        return "sends fragments"
    return algorithm.composite_messages
