"""Reading of scenario and sweep files: YAML 1.2 in UTF-8, with a size limit."""

from __future__ import annotations

import errno
import logging
import os
import re
import stat
import unicodedata
from pathlib import Path
from typing import Any

import yaml

from ..deprecated import warn_deprecated
from ..errors import ScenarioError, closest
from ..files import trust, yaml12
from ..files.shipped import as_in_checkout, named_scenarios, scenario_file
from ..limits import YAML_CHARACTERS
from ..process.call_cache import warn_once

FILE_KEYS = ("file", "test_file", "matrix", "replay", "directory")

LIMITS = ("bandwidth_bytes_per_s", "up", "down", "uplink")
"""Keys for which null means unlimited, so that an accidentally empty value is an error."""


def read_scenario(path: str | Path) -> Any:
    """Read a YAML file, or a shipped scenario by name, without validating it as a scenario.

    Relative paths in the file are looked up in the working directory first, and then in the file's directory.

    Raises:
        ScenarioError: If the file cannot be read, is not valid YAML, or leaves a bandwidth limit empty.
    """
    if as_in_checkout(path):
        warn_once(f"{path}: there is no folder scenarios here, so the built-in scenario of this name is used")
    path = os.path.expanduser(scenario_file(path))
    text, data = _parse(path, suggest=True)
    for key, line in yaml12.empty_values(text):
        if key in LIMITS:
            raise ScenarioError(str(path), [f"line {line}: {key} is empty; for no limit, write null"])
        if not key.isdecimal():  # a numeric key comes from a decimal comma, which validation rejects
            logging.getLogger("gossim").warning("%s, line %d: %r is empty, and is read as null", path, line, key)
    return _resolve_paths(data, os.path.dirname(path)) if trust.current_trust().files else data


def read(path: str | Path) -> Any:
    """Read a YAML file as it is written. Deprecated: use `read_scenario`.

    Unlike `read_scenario`, this accepts only a path, leaves the paths in the file unchanged, and reads keys without a
    value as null without a warning or an error.

    Raises:
        ScenarioError: If the file cannot be read or is not valid YAML.
    """
    warn_deprecated("gossim.scenario.yaml_file.read")
    return _parse(str(path), suggest=False)[1]


def _parse(path: str, suggest: bool) -> tuple[str, Any]:
    """Return the text of a YAML file and its parsed content.

    Args:
        path: The file to read.
        suggest: Whether the error for a missing file suggests a similar file or a shipped scenario.

    Raises:
        ScenarioError: If the file cannot be read or is not valid YAML.
    """
    text = ""
    try:
        text = _read_text(Path(path))
        return text, yaml12.read(text)
    except OSError as error:
        hint = f"; did you mean {meant}?" if suggest and (meant := _suggestion(path)) else ""
        raise ScenarioError(path, [f"cannot be read: {error.strerror}{hint}"]) from None
    except UnicodeDecodeError:  # refers to the content; a path may have any encoding
        raise ScenarioError(path, ["is not UTF-8 text"]) from None
    except yaml12.TooLarge as error:
        raise ScenarioError(path, [str(error)]) from None
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark
        place = f"line {mark.line + 1}, column {mark.column + 1}: " if mark else ""
        raise ScenarioError(path, [f"{place}not valid YAML: {error.problem}{_syntax_hint(error, text)}"]) from None
    except yaml.YAMLError as error:
        raise ScenarioError(path, [f"not valid YAML: {' '.join(str(error).split())}"]) from None


def _syntax_hint(error: yaml.MarkedYAMLError, text: str) -> str:
    """Return the likely cause of a syntax error, judged by the lines that it points to, or an empty string."""
    if error.problem_mark is None:
        return ""
    lines = dict(enumerate(text.split("\n")))
    line = lines.get(error.problem_mark.line, "")
    if re.match(" *\t", line):
        return "; indent with spaces, not tabs"
    if line.lstrip().startswith("```"):
        return "; remove the lines with ```, which mark a block of code in Markdown"
    for number, each in lines.items():
        if not each.lstrip(" ").startswith("#") and (hint := odd_space_hint(each, f"line {number + 1}")):
            return hint
    for mark in filter(None, (error.context_mark, error.problem_mark)):
        key = re.match(r" *(\w+)(:\S| *=)", lines.get(mark.line, ""))
        if key:
            return f"; in line {mark.line + 1}, write `{key[1]}: VALUE`, with a colon and a space"
    if 0 < error.problem_mark.column == len(line) - len(line.lstrip(" ")):
        return "; check the indentation of this line and the end of the previous one"
    return ""


def odd_space_hint(text: str, subject: str = "it") -> str:
    """Name a character that looks like a space but is none in YAML, as web pages have them, if the text has one."""
    odd = next((each for each in text if each != " " and unicodedata.category(each) == "Zs"), None)
    if odd is None:
        return ""
    name = unicodedata.name(odd).lower()
    return f"; {subject} contains the character U+{ord(odd):04X} ({name}), so replace that with an ordinary space"


def _suggestion(path: str) -> str | None:
    """Return the file or the shipped scenario that was probably meant, if `path` is not a file."""
    if os.path.isfile(path):
        return None
    stem, suffix = os.path.splitext(path)
    local = filter(os.path.isfile, (name + extension for name in (path, stem) for extension in (".yaml", ".yml")))
    name = os.path.basename(stem)
    return next(local, closest(name, named_scenarios()) if name in named_scenarios() or not suffix else None)


def _resolve_paths(data: Any, folder: str, key: object = "") -> Any:
    """Resolve the paths in `data` that exist only relative to `folder`. Parameters of custom code are unchanged."""
    if isinstance(data, dict) and ":" not in str(data.get("name")):
        return {inner: _resolve_paths(value, folder, inner) for inner, value in data.items()}
    if isinstance(data, list):
        return [_resolve_paths(value, folder, key) for value in data]
    if isinstance(data, str) and data and str(key).rpartition(".")[2] in FILE_KEYS and not os.path.exists(data):
        return resolved if os.path.exists(resolved := os.path.join(folder, data)) else data
    return data


def _read_text(path: Path) -> str:
    """Return the text of a regular file. Other file types are rejected, because reading a pipe might block forever.

    Raises:
        OSError, UnicodeDecodeError, yaml.YAMLError: If the file cannot be read as text.
    """
    descriptor = os.open(path, os.O_RDONLY | getattr(os, "O_NONBLOCK", 0))
    with open(descriptor, "rb") as file:
        if stat.S_ISDIR(os.fstat(descriptor).st_mode):
            raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR))
        if not stat.S_ISREG(os.fstat(descriptor).st_mode):
            raise yaml.YAMLError("it is not a regular file")
        most_bytes = 4 * YAML_CHARACTERS.maximum  # a character has at most four bytes
        content = file.read(most_bytes + 1)
    if len(content) > most_bytes:
        raise yaml12.TooLarge(YAML_CHARACTERS.exceeded())
    return content.decode("utf-8").replace("\r\n", "\n").replace("\r", "\n")
