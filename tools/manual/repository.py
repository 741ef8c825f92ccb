"""Add the top-level pages and the notebooks to the site, convert their links, and embed the animation.

Links are written for readers of the repository, where these files lie outside docs/.
"""

import posixpath
import re
import runpy
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page

ROOT = Path(__file__).parents[2]
NOTEBOOKS = "tutorials/notebooks"

PAGES = {
    "README.md": "index.md",
    "LICENSE": "LICENSE.txt",
    "CITATION.cff": "CITATION.cff",
    "CONTRIBUTING.md": "internals/contributing.md",
    "CHANGELOG.md": "reference/changes.md",
    "analysis/README.md": f"{NOTEBOOKS}/index.md",
    **{f"analysis/{path.name}": f"{NOTEBOOKS}/{path.stem}.md" for path in sorted(ROOT.glob("analysis/*.ipynb"))},
}
"""The page of each file outside docs/."""

LINK = re.compile(r"(?<=\]\()(?:[\w./-]+\.(?:md|ipynb)|docs/[\w./-]+|LICENSE)(?=[#)])")

PICTURE_OF_A_PAGE = re.compile(r"\[!\[(.+)\]\(\S+\)\]\((\S+\.html)\)")
FRAME = r"""<iframe id="film" title="\1" src="\2" style="width: 100%; height: 600px; border: 0"></iframe>
<script>
addEventListener("message", ({source, data}) => {
  const frame = document.getElementById("film")
  if (source === frame.contentWindow) frame.style.height = `${(data.animationHeight ?? data.filmHeight) + 1}px`
})
</script>"""


def on_files(files: Files, *, config: MkDocsConfig) -> Files:
    notebook_page = runpy.run_path(str(Path(__file__).with_name("notebooks.py")))["page"]  # hooks have no package
    for source, page in PAGES.items():
        if source.endswith(".ipynb"):
            text, figures = notebook_page(ROOT / source)
        else:
            text, figures = (ROOT / source).read_text(encoding="utf-8"), {}
        files.append(File.generated(config, page, content=text))
        for name, figure in figures.items():
            files.append(File.generated(config, f"{NOTEBOOKS}/{name}", content=figure))
    return files


def on_page_markdown(markdown: str, *, page: Page, **_: object) -> str:
    here = page.file.src_uri
    source = next((source for source, target in PAGES.items() if target == here), f"docs/{here}")

    def converted(link: re.Match[str]) -> str:
        linked = posixpath.normpath(posixpath.join(posixpath.dirname(source), link[0]))
        target = PAGES.get(linked, linked.removeprefix("docs/"))
        return posixpath.relpath(target, posixpath.dirname(here) or ".")

    return PICTURE_OF_A_PAGE.sub(FRAME, LINK.sub(converted, markdown))
