"""The page as the files of `gossim lab` and of the static site, and as a single document."""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Sequence
from pathlib import Path

from ..base.errors import InputError
from ..base.files.atomic import atomic_path, contents, make_folder
from .bundle import engine_files
from .downloads import download
from .engine import to_json
from .lessons import PACKAGE, Lesson, course, starter_code, worker_methods
from .stored_runs import StoredRun, stored_runs

CATALOGUE = "catalogue.json"
"""The file from which the page learns its lessons and engines."""

SINGLE_PAGE_POLICY = (
    "default-src 'none'; script-src 'unsafe-inline' data:; style-src data:; img-src data:; base-uri 'none'; "
    "form-action 'none'"
)
MEDIA_TYPES = {".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml"}


def page_files(
    lessons: Sequence[Lesson], stored: Sequence[StoredRun], has_local_engine: bool, has_browser_engine: bool
) -> dict[str, bytes]:
    """Return the content of each file of the page by its name, without the engine and the `stored` runs."""
    files = {path.name: path.read_bytes() for path in (PACKAGE / "page").iterdir() if path.is_file()}
    catalogue = {
        "lessons": [lesson.described() for lesson in lessons],
        "stored": [run.described() for run in stored],
        "starters": starter_code(),
        "methods": worker_methods(),
        "has_local_engine": has_local_engine,
        "has_browser_engine": has_browser_engine,
    }
    files[CATALOGUE] = to_json(catalogue).encode()
    return files


def single_page(lessons: Sequence[Lesson], stored: Sequence[StoredRun], has_local_engine: bool) -> str:
    """Return the page as one document that loads nothing. Without an engine, it contains the `stored` runs."""
    files = page_files(lessons, stored, has_local_engine, has_browser_engine=False)
    page = files.pop("index.html").decode()
    answers = [] if has_local_engine else [run.answer() for run in stored]
    data = {"catalogue": json.loads(files.pop(CATALOGUE)), "answers": answers}
    modules = {f"gossim/{name}": _data_url(name, content) for name, content in files.items() if name.endswith(".js")}
    scripts = (
        f'<script type="application/json" id="embedded">{_inside_script(data)}</script>\n'
        f'<script type="importmap">{_inside_script({"imports": modules})}</script>\n'
        '<script type="module">import "gossim/main.js"</script>'
    )
    page = re.sub('(?<="Content-Security-Policy" content=")[^"]*', SINGLE_PAGE_POLICY, page)
    for name in ("icon.svg", "style.css"):
        page = page.replace(f'"{name}"', f'"{_data_url(name, files[name])}"')
    return page.replace('<script type="module" src="main.js"></script>', scripts)


def _data_url(name: str, content: bytes) -> str:
    content = content.replace(b' from "./', b' from "gossim/')  # a module in a data URL has no relative imports
    return f"data:{MEDIA_TYPES[Path(name).suffix]};charset=utf-8;base64,{base64.b64encode(content).decode()}"


def _inside_script(data: object) -> str:
    """Return JSON in which no text of a scenario can end the element."""
    return to_json(data).replace("<", "\\u003c")


def build(folder: Path) -> int:
    """Write the static site to a folder, and return its size in bytes.

    Raises:
        InputError: If the folder has other content, or the download fails.
    """
    if folder.exists() and not (folder.is_dir() and ((folder / CATALOGUE).exists() or not contents(folder))):
        raise InputError(f"{folder}: exists, and is not a playground that could be replaced")
    download()
    lessons = course()
    stored = stored_runs(lessons)
    files = page_files(lessons, stored, has_local_engine=False, has_browser_engine=True)
    files |= {f"engine/{name}": content for name, content in engine_files().items()}
    files |= {f"stored/{number}.json": to_json(run.answer()).encode() for number, run in enumerate(stored)}

    # The files are replaced one by one, because the folder may have others, such as a `CNAME` or a repository.
    for name in sorted(files, key=lambda name: name != CATALOGUE):  # the catalogue marks the folder as a playground
        make_folder((folder / name).parent)
        with atomic_path(folder / name) as temporary:
            temporary.write_bytes(files[name])
    return sum(map(len, files.values()))
