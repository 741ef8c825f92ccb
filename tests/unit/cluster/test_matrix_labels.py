"""The matrices of latency and bandwidth are matched by their labels."""

from itertools import permutations

import pytest

import gossim
from gossim import InputError, Results
from support.scenarios import scenario


def value(sender, receiver):
    return 1000 * ord(sender.lower()) + ord(receiver.lower())


def with_matrices(folder, latency, bandwidth):
    network = {"sharing": "fair"}
    for key, unit, labels in (("latency_s", "ns", latency), ("bandwidth_bytes_per_s", "B/s", bandwidth)):
        rows = [["host", *labels], *([row, *(str(value(row, column)) for column in labels)] for row in labels)]
        file = folder / f"{key}-{''.join(labels)}.csv"
        file.write_text("\n".join(map(",".join, rows)))
        network[key] = {"matrix": str(file), "unit": unit}
    return scenario(workers=3, network=network, unused="warn")


@pytest.mark.parametrize(
    ("latency", "bandwidth"),
    [
        *(("abc", order) for order in permutations("abc")),
        ("cab", "ABC"),
        ("abc", "dcab"),
        ("abcd", "cab"),
        ("012", "201"),
    ],
)
def test_each_pair_has_the_bandwidth_of_its_labels(tmp_path, latency, bandwidth):
    rates = with_matrices(tmp_path, latency, bandwidth).arms["arm"].network.bandwidth_bytes_per_s
    for sender, receiver in permutations(range(3), 2):
        assert rates.between(sender, receiver) == value(latency[sender], latency[receiver])


def test_the_order_of_the_bandwidths_does_not_change_a_run(tmp_path):
    for order in ("abc", "cab"):
        gossim.run(with_matrices(tmp_path, "abc", order), tmp_path / order, gradients=False)
    assert Results.open(tmp_path / "abc").timeline.equals(Results.open(tmp_path / "cab").timeline)


@pytest.mark.parametrize(("latency", "bandwidth"), [("abc", "xyz"), ("abc", "012"), ("012", "123")])
def test_unrelated_labels_are_matched_by_position_with_a_warning(tmp_path, latency, bandwidth):
    assert "matched by position" in str(with_matrices(tmp_path, latency, bandwidth).warnings)


def test_contradictory_labels_are_rejected(tmp_path):
    with pytest.raises(InputError, match="both must list the same machines"):
        with_matrices(tmp_path, "abc", "bax")
