"""`make docs` builds a complete site, without warnings or broken links, that loads nothing from other servers."""

from __future__ import annotations

import os
import re
import runpy
import sys
from collections.abc import Mapping
from dataclasses import dataclass, field
from html.parser import HTMLParser
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

import pytest
from markdown.extensions.toc import slugify

import gossim
from gossim import theory
from support.browser import CHROMIUM, measured
from support.commands import ROOT, gossim_command
from support.processes import ran
from support.registry import (
    ALGORITHMS,
    COLLECTIVES,
    COMPRESSIONS,
    DATA,
    DISTRIBUTIONS,
    FAULTS,
    LOSSES,
    MIXING,
    MODELS,
    OPTIMIZERS,
    PARTITIONS,
    SCHEDULES,
    SHARING,
    STRAGGLERS,
    TOPOLOGIES,
)
from support.shown import listed_parameters

REGISTRIES: dict[str, list[Mapping[str, Any]]] = {
    "reference/api/algorithms.html": [ALGORITHMS, COMPRESSIONS],
    "reference/api/times.html": [DISTRIBUTIONS, STRAGGLERS, FAULTS],
    "reference/api/network.html": [LOSSES, SHARING, COLLECTIVES],
    "reference/api/topologies.html": [TOPOLOGIES, MIXING],
    "reference/api/problems.html": [MODELS, DATA, PARTITIONS],
    "reference/api/optimizers.html": [OPTIMIZERS, SCHEDULES],
}


@dataclass
class Page(HTMLParser):
    """The content of a page: its `ids`, and its references as (tag, attribute, address)."""

    ids: set[str] = field(default_factory=set)
    references: list[tuple[str, str, str]] = field(default_factory=list)
    text: str = ""

    def __post_init__(self) -> None:
        super().__init__()

    def handle_starttag(self, tag: str, attributes: list[tuple[str, str | None]]) -> None:
        for name, value in attributes:
            if name == "id" and value:
                assert value not in self.ids, f"two elements have the id {value}"
                self.ids.add(value)
            if name in ("href", "src", "srcset", "action", "poster", "data"):
                self.references.append((tag, name, value or ""))

    def handle_data(self, data: str) -> None:
        self.text += data


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    out = tmp_path_factory.mktemp("site")
    environment = {**os.environ, "PYTHONPATH": str(ROOT), "NO_MKDOCS_2_WARNING": "1"}
    command = [sys.executable, "-m", "mkdocs", "build", "--strict", "--site-dir", str(out)]
    done = ran(command, env=environment)
    assert done.returncode == 0, done.stderr
    said = (done.stdout + done.stderr).splitlines()  # with --quiet, warnings would not count
    assert all(line.startswith("INFO ") for line in said), said
    return out


@pytest.fixture(scope="module")
def pages(site: Path) -> dict[str, Page]:
    """Return every page by its path in the site."""
    found = {}
    for path in sorted(site.rglob("*.html")):
        page = found[path.relative_to(site).as_posix()] = Page()
        page.feed(path.read_text(encoding="utf-8"))
    return found


def is_elsewhere(address: str) -> bool:
    parts = urlsplit(address)
    return bool(parts.scheme or parts.netloc)


@pytest.mark.system
def test_every_link_leads_to_something_that_is_there(site: Path, pages: dict[str, Page]) -> None:
    checked = 0
    for name, page in pages.items():
        for tag, _, address in page.references:
            if is_elsewhere(address):
                continue
            parts = urlsplit(address)
            # The page for what was not found is shown under any address, and names others from the top.
            start = site if parts.path.startswith("/") and name == "404.html" else (site / name).parent
            assert start == site or not parts.path.startswith("/"), f"{name}: {address} is not relative"
            target = (start / unquote(parts.path).lstrip("/")).resolve() if parts.path else site / name
            target = target / "index.html" if target.is_dir() else target
            assert target.is_file(), f"{name}: <{tag}> refers to {address}"
            if parts.fragment:
                there = pages[target.relative_to(site.resolve()).as_posix()].ids
                assert unquote(parts.fragment) in there, f"{name}: {address} has no such place"
            checked += 1
    assert checked > 1000


def is_on_another_host(address: str) -> bool:
    """An embedded image is not a file of the site, but is not fetched either."""
    return is_elsewhere(address) and not address.startswith("data:image/png;base64,")


@pytest.mark.system
def test_nothing_is_fetched_from_elsewhere(site: Path, pages: dict[str, Page]) -> None:
    for name, page in pages.items():
        fetched = [each for each in page.references if each[0] != "a" and is_on_another_host(each[2])]
        assert not fetched, f"{name}: {fetched}"
        # Material for MkDocs would fetch what draws diagrams and formulas where a page has them.
        assert 'class="mermaid"' not in (site / name).read_text(encoding="utf-8")
    for style in site.rglob("*.css"):
        outside = re.findall(r"(?:url\(\s*['\"]?|@import\s+['\"])\s*(?:https?:)?//[^)'\"]*", style.read_text("utf-8"))
        assert not outside, f"{style.name}: {outside}"


@pytest.mark.system
def test_links_to_elsewhere_are_well_formed(pages: dict[str, Page]) -> None:
    addresses = {address for page in pages.values() for _, _, address in page.references if is_on_another_host(address)}
    for address in addresses:
        parts = urlsplit(address)
        assert parts.scheme == "https", address
        assert re.fullmatch(r"[a-z0-9-]+(\.[a-z0-9-]+)+", parts.netloc), address
        if parts.netloc == "arxiv.org":
            assert re.fullmatch(r"/abs/\d{2}(0[1-9]|1[0-2])\.\d{4,5}", parts.path), address
        if parts.netloc == "doi.org":
            assert re.fullmatch(r"/10\.\d{4,9}/[\w./()-]*\w", parts.path), address
    assert {"https://arxiv.org/abs/1611.09726", "https://doi.org/10.1214/aoms/1177729586"} <= addresses


@pytest.mark.system
def test_all_sources_that_the_code_names_are_links(pages: dict[str, Page]) -> None:
    """Every arXiv number and DOI on a page must be a link."""
    for name, page in pages.items():
        linked = {address for tag, _, address in page.references if tag == "a"}
        for number in re.findall(r"arXiv:(\d{4}\.\d{4,5})", page.text):
            assert f"https://arxiv.org/abs/{number}" in linked, (name, number)
        for number in re.findall(r"doi:(10\.\d{4,9}/[\w./()-]*\w)", page.text):
            assert f"https://doi.org/{number}" in linked, (name, number)


@pytest.mark.parametrize("name", REGISTRIES)
@pytest.mark.system
def test_everything_that_is_registered_is_on_its_page_with_its_parameters(name: str, pages: dict[str, Page]) -> None:
    for registry in REGISTRIES[name]:
        for member in registry.values():
            assert f"{member.__module__}.{member.__qualname__}" in pages[name].ids
            for line in listed_parameters(member) if hasattr(member, "model_fields") else []:
                assert line in pages[name].text


@pytest.mark.system
def test_every_public_name_is_explained(pages: dict[str, Page]) -> None:
    explained = set().union(*(page.ids for page in pages.values()))
    for name in gossim.__all__:
        thing = getattr(gossim, name)
        assert {f"gossim.{name}", f"{thing.__module__}.{name}"} & explained, name
    for name in theory.__all__:
        assert f"{getattr(theory, name).__module__}.{name}" in pages["reference/api/theory.html"].ids, name


@pytest.mark.system
def test_every_verb_of_the_guide_is_in_the_reference(pages: dict[str, Page]) -> None:
    guide = (ROOT / "docs" / "reference" / "worker_methods.md").read_text("utf-8")
    rows = re.findall(r"^\| .+", guide, re.MULTILINE)
    verbs = {verb for row in rows for verb in re.findall(r"`w\.(\w+)", row)}
    explained = {place.rpartition(".")[2] for place in pages["reference/api/worker.html"].ids}
    assert len(verbs) > 20
    assert verbs <= explained


@pytest.mark.system
def test_mathematics_in_docstrings_is_not_taken_for_markdown(site: Path) -> None:
    """Asterisks and underscores in an equation must not become italics."""
    for path in (site / "reference" / "api").glob("*.html"):
        assert not re.findall(r"<em>.{0,40}", path.read_text(encoding="utf-8")), path.name


@pytest.mark.system
def test_names_that_python_hides_are_not_in_the_reference(pages: dict[str, Page]) -> None:
    for name, page in pages.items():
        # Files beside algorithms, models and data sets have hidden names if they are none; what they hold has not.
        places = [re.sub(r"\._(aggregation|augment|compression|factory)\.", ".", place) for place in page.ids]
        hidden = [place for place in places if re.match(r"gossim\.(.*\.)?_", place)]
        assert not hidden, f"{name}: {hidden}"


@pytest.mark.slow
@pytest.mark.skipif(CHROMIUM is None, reason="Chromium is not installed")
def test_no_page_scrolls_sideways_and_nothing_is_cut(site: Path, pages: dict[str, Page], tmp_path: Path) -> None:
    """At 1280 pixels, code and tables are fully visible. At 390, they scroll in their own boxes."""
    names = [name for name in pages if name != "404.html"]
    found = measured(site, names, (1280, 390), tmp_path)
    assert len(found) == 2 * len(names)
    cut = {}
    for each in found:
        where = f"{each['page']} at {each['width']}"
        assert each["shown"] > 500, where
        assert each["scrolls"] <= 0, where
        cut[where] = each["outside"] + (each["code"] + each["tables"] if each["width"] == 1280 else [])
    assert {where: parts for where, parts in cut.items() if parts} == {}


def test_every_page_is_in_the_navigation() -> None:
    navigation = (ROOT / "mkdocs.yml").read_text(encoding="utf-8").partition("nav:")[2]
    for path in (ROOT / "docs").rglob("*.md"):
        assert f": {path.relative_to(ROOT / 'docs').as_posix()}\n" in navigation
    for path in (ROOT / "analysis").glob("*.ipynb"):
        assert f": tutorials/notebooks/{path.stem}.md\n" in navigation


def test_the_reference_lists_its_names_without_a_build():
    with_lists = runpy.run_path(str(ROOT / "tools" / "manual" / "members.py"))["with_lists"]
    for path in (ROOT / "docs" / "reference" / "api").glob("*.md"):
        assert with_lists(path.read_text("utf-8")) == path.read_text("utf-8"), "`make docs` writes the lists"


def test_every_link_leads_to_a_file_without_a_build():
    for path in [*ROOT.glob("*.md"), *ROOT.glob("*/README.md"), *(ROOT / "docs").rglob("*.md")]:
        for link in re.findall(r"\]\(([\w./-]+\.\w+)(?:#[^)]*)?\)", path.read_text("utf-8")):
            assert (path.parent / link).is_file(), (path, link)


def test_the_generated_tables_are_current():
    for path, text in runpy.run_path(str(ROOT / "tools" / "manual" / "listings.py"))["pages"]().items():
        assert path.read_text("utf-8") == text, "`make docs` writes the tables"


def test_every_key_and_attribute_has_a_meaning():
    for path in (ROOT / "docs" / "reference" / "api").glob("*.md"):
        unexplained = set(re.findall(r"^ *\| `([\w.]+)` .*\|  \|$", path.read_text("utf-8"), re.MULTILINE))
        assert unexplained == set(), f"{path.name}: add these under `Attributes:`, and run `make docs`"


def test_list_prints_the_keys_of_the_reference():
    _, *sections = (ROOT / "docs" / "reference" / "api" / "keys.md").read_text("utf-8").split("\n## ")
    for section in sections:
        printed = "".join(gossim_command("list", section.split()[0]).stdout.split())
        rows = re.findall(r"^\| `(\w+)` \| (.+?) \| (.*) \|$", section, re.MULTILINE)
        assert rows
        for key, default, meaning in rows:
            stated = f"{key}={default.strip('`')}" if default.startswith("`") else f"({default})"
            assert stated in printed
            assert "".join(meaning.split()) in printed


def test_list_shows_derived_defaults_as_such():
    assert "task: classification, regression (inferred)" in gossim_command("list", "csv").stdout
    assert re.findall(r"(\w+).* \(required\)", gossim_command("list", "scenario").stdout) == [
        "until",
        "workers",
        "problem",
    ]
    assert "(required)" not in gossim_command("list", "probe").stdout


def test_every_page_that_the_product_names_exists():
    suffixes = (".py", ".yaml", ".ipynb", ".md", ".js", ".html")
    files = [file for folder in ("gossim", "scenarios", "analysis") for file in (ROOT / folder).rglob("*")]
    text = "\n".join(file.read_text("utf-8") for file in files if file.suffix in suffixes)
    text += (ROOT / "Makefile").read_text("utf-8")
    named = set(re.findall(r"(?<!\w/)\b(docs/[\w/]+(?:\.\w+)?)(?:#([\w-]+))?", text))
    assert len(named) > 10
    assert [path for path, _ in named if not (ROOT / path).exists()] == []
    for path, anchor in named:
        if anchor:
            headings = re.findall(r"^#+ (.+)", (ROOT / path).read_text("utf-8"), re.MULTILINE)
            assert anchor in [slugify(heading, "-") for heading in headings], path
