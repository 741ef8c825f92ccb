"""Errors for command lines that typer would reject without saying what to type instead."""

from __future__ import annotations

import re
import shlex
from difflib import get_close_matches
from typing import Any

from ..base.errors import InputError
from ..base.files.shipped import named_scenarios
from .help_pages import CommandHelp


def reject_as_command(word: str) -> None:
    """Raise InputError if a word that is not a command is a scenario, or asks for help or the version."""
    if word in named_scenarios() or word.endswith((".yaml", ".yml")):
        raise InputError(f"{word}: is a scenario, not a command; did you mean `gossim run {shlex.quote(word)}`?")
    if word in ("help", "version"):
        raise InputError(f"{word}: unknown command; did you mean `gossim --{word}`?")


class Command(CommandHelp):
    """A command that points to `--set` if a key of the scenario is given as an argument or an option."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        options = [name for param in self.get_params(ctx) for name in (*param.opts, *param.secondary_opts)]
        if ctx.resilient_parsing or "--set" not in options:
            return super().parse_args(ctx, args)
        ctx.allow_extra_args = True
        try:
            extra = super().parse_args(ctx, args)
        except Exception as error:  # typer does not export the class of an unknown option
            option = getattr(error, "option_name", "")
            if option.startswith("--") and not get_close_matches(option, options, cutoff=0.8):
                raise InputError(
                    f"{option}: unknown option; `gossim {self.name} --help` lists the options, and --set changes a key "
                    "of the scenario, as in --set workers=16"
                ) from None
            raise
        for argument in extra:
            if re.match(r"[\w.]+=", argument):
                raise InputError(f"{argument}: unexpected argument; did you mean `--set {shlex.quote(argument)}`?")
        if extra:
            ctx.fail(f"Got unexpected extra arguments ({' '.join(extra)})")
        return extra
