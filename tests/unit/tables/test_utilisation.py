"""The warnings on overloaded links, for loads that are written out."""

from types import SimpleNamespace

from gossim.tables.utilisation import overload_warnings


def test_the_links_that_are_named_are_the_most_overloaded_and_not_the_busiest():
    # In 10 s, the uplinks are given 2, 3, 4, 5, 6 and 0.9 times what they can carry.
    uplinks = SimpleNamespace(sent_bytes=[2e6, 3e5, 4e4, 5e3, 6e2, 9e6], bytes_per_s=[1e5, 1e4, 1e3, 1e2, 1e1, 1e6])
    downlinks = SimpleNamespace(sent_bytes=[0] * 6)
    summary = SimpleNamespace(duration_s=10, workers=6, uplinks=uplinks, downlinks=downlinks, other_links=[])
    summary.may_be_overloaded = True

    *named, rest = overload_warnings(summary)
    assert [text.partition(" was given")[0] for text in named] == [f"the uplink of worker {n}" for n in (4, 3, 2, 1)]
    assert rest == "1 other link was also overloaded"
