"""The answer that docs/guides/your_cluster.md shows is the one that its command gives."""

import re

import pytest

from support.commands import ROOT, gossim_command


@pytest.mark.slow
def test_the_command_gives_the_answer_of_the_page(tmp_path):
    page = (ROOT / "docs" / "guides" / "your_cluster.md").read_text(encoding="utf-8")
    command = re.findall(r"^    gossim (advise .*)", page, re.MULTILINE)[0]
    shown, _ = re.findall(r"```text\n(.*?)```", page, re.DOTALL)
    done = gossim_command(*command.split(), "--jobs=1", cwd=tmp_path)
    assert " ".join(shown.split()) in " ".join(done.stdout.split())
