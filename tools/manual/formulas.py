"""Convert LaTeX formulas, `$x$` and `$$x$$`, to MathML at build time, so that browsers need no script."""

import re
from html import unescape

from latex2mathml.converter import convert

FORMULA = re.compile(r'<(span|div) class="arithmatex">\\[(\[](.*?)\\[)\]]</\1>', re.DOTALL)


def on_page_content(html: str, **_: object) -> str:
    def formula(place: re.Match) -> str:
        tag, latex = place.groups()
        braced = re.sub(r"\\mathbb (\w)", r"\\mathbb{\1}", unescape(latex))  # the converter requires the braces
        rendered = convert(braced, display="block" if tag == "div" else "inline")
        return f'<{tag} class="formula">{rendered}</{tag}>'

    return FORMULA.sub(formula, html)
