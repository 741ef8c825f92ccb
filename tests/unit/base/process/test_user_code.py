"""Which modules count as the user's."""

from __future__ import annotations

import pydantic

from gossim.base.process.user_code import is_users_module


def test_a_library_of_gossim_is_not_the_users_in_any_folder(monkeypatch, tmp_path):
    """`pip install --target` creates no folder named `site-packages`."""
    monkeypatch.setattr(pydantic.main, "__file__", str(tmp_path / "pydantic" / "main.py"))
    assert not is_users_module("pydantic.main")
    assert is_users_module(__name__)
