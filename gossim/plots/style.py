"""The style shared by all figures: fonts, sizes and titles."""

from __future__ import annotations

import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from typing import NamedTuple

import matplotlib as mpl
import matplotlib.style
import pandas as pd
from matplotlib.font_manager import fontManager

from ..analysis.measures.records import SweepData
from ..tables.run_data import RunData
from .names import verbatim

SLIDE_INCHES = 12.0
"""The reference figure width, at which fonts and lines are sized for a slide ("slide size")."""

COLUMN_INCHES = 3.3
"""The width of a column in a paper, which is the minimum figure width."""

PAGE_INCHES = 6.75
"""The width of both columns."""

COLUMN_SCALE = 0.42
"""The size of fonts and lines in a paper, at either width, relative to slide size."""

FALLBACK_FONTS = (
    "Noto Sans CJK JP",
    "Noto Sans CJK SC",
    "WenQuanYi Zen Hei",
    "Hiragino Sans",
    "Microsoft YaHei",
    "Noto Sans Hebrew",
    "Noto Sans Arabic",
    "Noto Emoji",
    "Segoe UI Emoji",
    "Last Resort High-Efficiency",
)
"""Fonts to try, in order, for characters that the main font lacks. The last has a placeholder for every character."""

SIZES = {
    **dict.fromkeys(["font.size", "axes.labelsize", "legend.title_fontsize"], 18.0),
    **dict.fromkeys(["xtick.labelsize", "ytick.labelsize", "legend.fontsize"], 16.5),
    **dict.fromkeys(["xtick.major.pad", "xtick.minor.pad"], 11.0),  # with less, the two labels at the origin touch
    **dict.fromkeys(["ytick.major.pad", "ytick.minor.pad", "lines.markersize"], 9.0),
    **dict.fromkeys(["axes.linewidth", "grid.linewidth", "patch.linewidth"], 1.5),
    "lines.linewidth": 2.25,
}
"""Font sizes, paddings and line widths, in points at slide size."""

_width_inches: ContextVar[float | None] = ContextVar("width_inches", default=None)


class Look(NamedTuple):
    """Style options for figures.

    Attributes:
        band: The error band around a mean over seeds: `range` (minimum to maximum), `sem` (mean ± standard error) or
            `ci95` (Student's 95% confidence interval of the mean).
        titled: Whether to show the scenario's title. In a paper, the caption usually replaces it.
        latex: Whether to use a font that matches LaTeX documents.
        dots_per_inch: The resolution of PNG files.
        captioned: Whether titles and explanations go into a caption, which is saved beside the figure.
        median: Whether a line is the median over the seeds, instead of their mean.
    """

    band: str = "range"
    titled: bool = True
    latex: bool = False
    dots_per_inch: int = 110
    captioned: bool = False
    median: bool = False


PAPER = Look(titled=False, dots_per_inch=300, captioned=True)

_look: ContextVar[Look] = ContextVar("look", default=Look())  # noqa: B039 (it is immutable)

_caption: ContextVar[list[str]] = ContextVar("caption")
"""The sentences of the caption of the figure that is being drawn."""

LATEX_FONTS = ("Latin Modern Roman", "CMU Serif", "STIXGeneral")
"""The first installed font is used; the last one ships with matplotlib.

cmr10 also ships with matplotlib, but has the wrong glyphs for `_` and `<`.
"""


SHOWN_WORKERS = 16
"""The maximum number of workers drawn individually, as rows of a timeline or bands of the α figure."""


_STYLE_LOCK = threading.RLock()
"""matplotlib's rcParams are global to the process, so only one thread may draw at a time."""


@contextmanager
def style(width_inches: float | None = None, look: Look | None = None) -> Iterator[None]:
    """Context manager that applies gossim's figure style to matplotlib.

    Create and save figures inside the `with` block. The previous settings are restored on exit. Element IDs in SVG
    files are deterministic under this style.

    Args:
        width_inches: The width of gossim's figures; fonts and lines are scaled to match. If None, each figure has a
            width that suits a slide.
        look: The style options. If None, those of the enclosing `style` block, or the defaults, are used.

    Returns:
        A context manager for use in a `with` statement.
    """
    width_token = _width_inches.set(width_inches)
    look_token = _look.set(look or _look.get())
    caption_token = _caption.set([])
    try:
        sizes = {key: points(value) for key, value in SIZES.items()}
        installed = set(fontManager.get_font_names())
        latex = _look.get().latex
        families = [font for font in LATEX_FONTS if font in installed] if latex else ["sans-serif"]

        with (
            _STYLE_LOCK,
            matplotlib.style.context(["seaborn-v0_8-whitegrid", sizes]),  # importing seaborn itself takes a second
            mpl.rc_context(
                {
                    "xtick.bottom": False,
                    "ytick.left": False,
                    "svg.hashsalt": "gossim",
                    "font.sans-serif": ["DejaVu Sans"],
                    "savefig.dpi": _look.get().dots_per_inch,
                    "figure.constrained_layout.use": True,
                    "axes.titlesize": points(17),
                    "pdf.fonttype": 42,  # TrueType; journals reject Type 3 fonts
                    "font.family": [*families, *(font for font in FALLBACK_FONTS if font in installed)],
                    "mathtext.fontset": "stix" if latex else "dejavusans",
                    "axes.formatter.use_mathtext": latex,
                }
            ),
        ):
            yield
    finally:
        _width_inches.reset(width_token)
        _look.reset(look_token)
        _caption.reset(caption_token)


def current_look() -> Look:
    """Return the style options of the current context."""
    return _look.get()


def fixed_width() -> float | None:
    """Return the requested figure width in inches, or None if each figure uses its default width."""
    return _width_inches.get()


def scale() -> float:
    """Return the scale of fonts, lines and heights relative to slide size."""
    share = ((fixed_width() or SLIDE_INCHES) - PAGE_INCHES) / (SLIDE_INCHES - PAGE_INCHES)
    return COLUMN_SCALE + (1 - COLUMN_SCALE) * min(max(share, 0.0), 1.0)


def points(slide_points: float) -> float:
    """Scale a length in points from slide size to the current figure width."""
    return slide_points * scale()


def inches(width: float, height: float) -> tuple[float, float]:
    """Scale the size of a figure, in inches, from slide size to the current figure width."""
    return fixed_width() or width, height * scale()


def title(results: RunData | SweepData, subject: str = "") -> str:
    """Return the `subject` of a figure above the scenario's title, or an empty string if titles are disabled."""
    if _look.get().captioned:
        _caption.get()[:0] = [subject, results.scenario.shown_title]
    if not _look.get().titled:
        return ""
    return "\n".join(filter(None, [subject, verbatim(results.scenario.shown_title)]))


def explanation(text: str) -> str:
    """Return a note on how to read a figure. In a style with captions, it goes there, and the result is empty."""
    if not _look.get().captioned:
        return text
    _caption.get().append(text[:1].upper() + text[1:])
    return ""


def take_caption() -> str:
    """Return the caption of the figure that was just drawn, and start that of the next."""
    parts = _caption.get([])
    sentences = [f"{part.removesuffix('.')}." for part in dict.fromkeys(parts) if part]
    parts.clear()
    return " ".join(sentences)


def of_first_seed(results: RunData, table: str, arm: str, columns: Sequence[str] | None = None) -> pd.DataFrame:
    """Return the rows of a table for the first seed of an arm."""
    return results.of_run(table, arm, results.scenario.seed, columns)
