"""Adapt pages written for the repository to the site: add the changelog as a page, and embed the animation."""

import re
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files

CHANGELOG = Path(__file__).parents[2] / "CHANGELOG.md"

PICTURE_OF_A_PAGE = re.compile(r"\[!\[(.+)\]\(\S+\)\]\((\S+\.html)\)")
FRAME = r"""<iframe id="film" title="\1" src="\2" style="width: 100%; height: 600px; border: 0"></iframe>
<script>
addEventListener("message", ({source, data}) => {
  const frame = document.getElementById("film")
  if (source === frame.contentWindow) frame.style.height = `${(data.animationHeight ?? data.filmHeight) + 1}px`
})
</script>"""


def on_files(files: Files, *, config: MkDocsConfig) -> Files:
    text = CHANGELOG.read_text(encoding="utf-8").replace("](docs/", "](")
    files.append(File.generated(config, "changes.md", content=text))
    return files


def on_page_markdown(markdown: str, **_: object) -> str:
    return PICTURE_OF_A_PAGE.sub(FRAME, markdown).replace("](../CHANGELOG.md)", "](changes.md)")
