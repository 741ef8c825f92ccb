"""Version 0.9 recorded the derived defaults of a run with controls as if its scenario had stated them."""

import pytest

from gossim.compat.releases import stated_keys_in

ALL = ["probe.every_s", "probe.thin_after", "optimizer.progress", "problem.sampling"]


@pytest.mark.parametrize(
    ("version", "recorded", "stated"),
    [("0.9.0.dev0", ALL, []), ("0.9.0.dev0", ALL[:1], ALL[:1]), ("0.10.0.dev0", ALL, ALL)],
)
def test_only_that_record_is_ignored(version, recorded, stated):
    assert list(stated_keys_in({"versions": {"gossim": version}, "stated": recorded})) == stated
