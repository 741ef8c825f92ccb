"""What differs on a student's laptop: the shell, the file manager, the file system and the temporary directory."""

import os
import re
import shlex
import shutil
import subprocess
import sys
import textwrap

import pytest

import gossim
from support.commands import ROOT, gossim_command

SMALL = {
    "workers": 2,
    "until": {"steps": 3},
    "problem": {"model": {"name": "quadratic", "dim": 2}},
    "optimizer": {"learning_rate": 0.05},
    "arms": ["dpsgd", "allreduce"],
}
ARGUMENTS = r"""(?:"[^"]*"|'[^']*'|\\\n|.)*"""  # a command continues after a backslash, and within quotes
COMMAND = re.compile(rf"^ {{4,}}((?:gossim|make|pip|python3?|torchrun|ping|iperf3) {ARGUMENTS})", re.MULTILINE)


def with_indented_blocks(page):
    text = page.read_text(encoding="utf-8")
    return re.sub(r"(?s)```sh\n(.*?)```", lambda block: textwrap.indent(block[1], "    "), text)


def commands_of_the_manual():
    pages = [*ROOT.glob("*.md"), *ROOT.glob("analysis/*.md"), *ROOT.glob("docs/**/*.md")]
    found = [command for page in pages for command in COMMAND.findall(with_indented_blocks(page))]
    assert len(found) > 30
    return [command.replace("\\\n", "") for command in found]


def test_no_command_ends_in_a_comment():
    """An interactive zsh would pass the comment as arguments."""
    assert [command for command in commands_of_the_manual() if "#" in shlex.split(command)] == []


@pytest.mark.skipif(not shutil.which("zsh"), reason="needs zsh")
def test_an_interactive_zsh_passes_the_arguments_as_written(folder):
    commands = [command.partition(" > ")[0] for command in commands_of_the_manual() if "$" not in command]
    typed = "".join(f"print -rl -- {command}\n" for command in commands)
    done = subprocess.run(["zsh", "-fi"], input=typed, capture_output=True, text=True, start_new_session=True)
    assert re.findall("zsh: .*", done.stderr) == []
    assert done.stdout == "".join(f"{word}\n" for command in commands for word in shlex.split(command))


@pytest.mark.parametrize("hidden", [".DS_Store", "Thumbs.db"])
@pytest.mark.parametrize(("start", "options"), [("run", {}), ("sweep", {"over": {"workers": [2]}})])
def test_the_file_of_a_file_manager_does_not_occupy_a_folder(start, options, hidden, folder):
    def with_file(name):
        out = folder / f"with {name}"
        out.mkdir()
        (out / name).write_text("kept")
        getattr(gossim, start)(SMALL, out=out, figures=False, quiet=True, jobs=1, **options)
        return (out / name).read_text()

    assert with_file(hidden) == "kept"
    with pytest.raises(gossim.InputError):
        with_file("thesis.tex")


@pytest.mark.system
def test_entrants_that_differ_only_in_case_are_rejected(folder):
    (folder / "DPSGD.yaml").write_text("algorithm: {name: dpsgd, local_steps: 2}")
    done = gossim_command("rank", "--small", "--out=out", "DPSGD.yaml", "dpsgd", cwd=folder)
    assert done.returncode == 2
    assert "differ only in case" in done.stderr
    assert not (folder / "out").exists()


def test_the_path_of_the_readme_works_outside_a_checkout(folder, caplog):
    assert gossim.load("scenarios/straggler.yaml") == gossim.load("straggler")
    assert "the built-in scenario" in caplog.text

    (folder / "scenarios").mkdir()
    with pytest.raises(gossim.InputError, match="did you mean straggler"):
        gossim.load("scenarios/straggler.yaml")


@pytest.mark.system
def test_a_long_temporary_directory_works_or_is_named(folder):
    """Recent versions of Python choose a shorter directory themselves."""
    long = folder / ("t" * 100)
    long.mkdir()
    (folder / "small.yaml").write_text(gossim.load(SMALL).to_yaml())
    command = [sys.executable, "-m", "gossim", "run", "small.yaml", "--jobs=2", "--no-figures"]
    done = subprocess.run(command, env=os.environ | {"TMPDIR": str(long)}, capture_output=True, text=True)
    assert done.returncode == 0 or (done.returncode == 2 and "set TMPDIR" in " ".join(done.stderr.split()))
