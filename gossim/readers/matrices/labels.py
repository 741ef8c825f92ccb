"""The rules by which labels assign rows, columns and nodes to workers, in files, data frames and graphs alike.

Integer labels order the workers. Other labels are names, and their workers are numbered in the order of listing.
Two lists of the same labels, such as those of the rows and the columns of a matrix, are matched by label.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import combinations
from typing import Generic, NamedTuple, Protocol, TypeVar, runtime_checkable

from ...base.errors import InputError
from ...base.formatting import join_truncated
from ..text.header import fold_name
from ..text.numerals import number_or_nan

T = TypeVar("T")

ENDS = (("source", "src", "from", "sender", "u"), ("target", "dst", "destination", "dest", "to", "receiver", "v"))
"""Accepted column names for the two endpoints of a link."""

END_SUFFIX = re.compile(r"( ?(node|host|worker|rank|machine|region))?( ?(id|name))?$")
"""Matches what may follow a name in ENDS, as in `src_host` and `FromNodeId`."""


class Labelled(NamedTuple, Generic[T]):
    """Content in the order of the workers, and the label of each worker. `labels` is empty if the input has none."""

    content: T
    labels: tuple[str, ...] = ()


class Hosts(tuple[str, ...]):
    """The host of each worker, as its label. Several workers may have the same one."""


@runtime_checkable
class LabelsWorkers(Protocol):
    """A section of a scenario whose file may label the workers."""

    def labelled_inputs(self) -> dict[str, tuple[str, ...]]:
        """Return the labels in the order of the workers, by the name of the file."""


def as_integer(label: str) -> int | None:
    """Return the integer that a label such as `3` or `3.0` states, or None."""
    if re.fullmatch(r"-?\d{1,30}", label):
        return int(label)
    number = number_or_nan(label)
    return int(number) if number.is_integer() else None


def as_integers(labels: Iterable[str]) -> list[int]:
    """Return the labels as integers, or an empty list unless all of them are integers."""
    integers = []
    for label in labels:
        integer = as_integer(label)
        if integer is None:
            return []
        integers.append(integer)
    return integers


def is_numbering(labels: Sequence[str]) -> bool:
    """Return whether the labels are the sequence 0, 1, 2, … or 1, 2, 3, …."""
    integers = as_integers(labels)
    return bool(integers) and integers[0] in (0, 1) and integers == list(range(integers[0], integers[0] + len(labels)))


def are_distinct(labels: Sequence[object]) -> bool:
    return len(set(labels)) == len(labels)


def label_keys(labels: Sequence[str]) -> list[str]:
    """Return the labels in the form in which they are compared. Case and spacing count only if nothing else differs."""
    keys = []
    for label in labels:
        integer = as_integer(label)
        keys.append(fold_name(label) if integer is None else str(integer))
    return keys if len(set(keys)) == len(set(labels)) else list(labels)


def have_same_labels(one: Sequence[str], other: Sequence[str]) -> bool:
    return set(label_keys(one)) == set(label_keys(other))


def worker_order(labels: Sequence[str]) -> list[int]:
    """Return the position of each worker's label: in ascending order if all labels are integers, else as listed."""
    integers = as_integers(labels)
    positions = list(range(len(labels)))
    return sorted(positions, key=integers.__getitem__) if integers else positions


def order_note(source: str, labels: Sequence[str], noun: str) -> str:
    """Return the note that says which labels, given in the order of the workers, the first workers have."""
    if as_integers(labels):
        return f"{source}: its {noun} are the workers 0, 1, … in ascending order of their labels, from {labels[0]}"
    first = ", ".join(map(repr, labels[:3]))
    return f"{source}: its {noun} are the workers 0, 1, … in the order {first}, …"


def misplaced_label(one: Sequence[str], other: Sequence[str]) -> tuple[str, int, int] | None:
    """Return a label that contradicts a match of two lists by position, with its position in each, or None.

    The numberings 0, 1, … and 1, 2, … do not contradict each other.
    """
    if is_numbering(one) and is_numbering(other):
        return None
    other_keys = label_keys(other)
    positions = {key: position for position, key in enumerate(other_keys)}
    for position, key in enumerate(label_keys(one)):
        if key in positions and other_keys[position : position + 1] != [key]:
            return one[position], position, positions[key]
    return None


def matching_order(wanted: Sequence[str], given: Sequence[str], subject: str, notes: list[str]) -> list[int]:
    """Return the position in `given` of each label in `wanted`. Unrelated labels are matched by position, with a note.

    Args:
        wanted: The labels in the order that is needed.
        given: As many labels, in the order of the input.
        subject: What the two lists label, for messages, such as `w.csv: rows and columns`.
        notes: The list to which a note is appended.

    Raises:
        InputError: If the labels allow neither a match by label nor one by position.
    """
    wanted_keys = label_keys(wanted)
    given_keys = label_keys(given)
    if are_distinct(wanted_keys) and set(wanted_keys) == set(given_keys):
        positions = {key: position for position, key in enumerate(given_keys)}
        return [positions[key] for key in wanted_keys]

    if misplaced_label(wanted, given):
        raise InputError(
            f"{subject} must have the same labels, each once, but have {join_truncated(wanted)} and "
            f"{join_truncated(given)}"
        )
    if wanted_keys != given_keys:
        notes.append(f"{subject} have different labels, and are assumed to be in the same order")
    return list(range(len(given)))


def column_order(source: str, rows: Sequence[str], columns: Sequence[str], size: int, notes: list[str]) -> list[int]:
    """Return the column that belongs to each row of a square matrix. Either list of labels may be empty."""
    if len(rows) == len(columns) == size:
        return matching_order(rows, columns, f"{source}: rows and columns", notes)
    return list(range(size))


def label_conflicts(inputs: Mapping[str, Sequence[str]]) -> Iterator[str]:
    """Yield a warning for labels that suggest another numbering of the workers than the one that is used.

    Args:
        inputs: The labels of each input of a scenario in the order of the workers, by the name of the input.
    """
    named = {source: labels for source, labels in inputs.items() if labels and not is_numbering(labels)}
    for source, labels in named.items():
        stems = {re.sub(r"\d+", "", label, count=1) for label in labels}
        numbers = as_integers("".join(re.findall(r"\d+", label)[:1]) for label in labels)
        are_numbered_names = len(stems) == 1 and not as_integers(labels) and not isinstance(labels, Hosts)
        if are_numbered_names and numbers != sorted(numbers):
            yield (
                f"{source}: workers with names are numbered as they are listed ({join_truncated(labels)}), not by the "
                "numbers in their names; sort them, or use the numbers alone as labels"
            )

    for one, other in combinations(named, 2):
        misplaced = misplaced_label(named[one], named[other])
        if misplaced is None:
            continue
        label, in_one, in_other = misplaced
        remedy = "list the labels in the same order in both"
        if isinstance(named[one], Hosts) or isinstance(named[other], Hosts):
            remedy = "list each rank's host in the order of the ranks"
        yield (
            f"the label {label!r} is worker {in_one} in {one}, but worker {in_other} in {other}; they are matched "
            f"by position, so {remedy}"
        )


def ends_in(names: Sequence[str]) -> list[int]:
    """Return 0 for each name of a link's source, and 1 for each name of its target. Other names are skipped."""
    stems = [END_SUFFIX.sub("", fold_name(name)) for name in names]
    return [end for stem in stems for end, accepted in enumerate(ENDS) if stem in accepted]


def named_ends(header: Sequence[str]) -> tuple[int, int] | None:
    """Return the columns of the source and the target of a link, or None unless the header names both."""
    names = [fold_name(name) for name in header]
    for candidates in (names, [END_SUFFIX.sub("", name) for name in names]):
        sources = [column for column, name in enumerate(candidates) if name in ENDS[0]]
        targets = [column for column, name in enumerate(candidates) if name in ENDS[1]]
        if sources and targets:
            return sources[0], targets[0]
    return None
