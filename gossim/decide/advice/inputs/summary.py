"""What `gossim advise` understood of its input, as text and as HTML."""

from __future__ import annotations

from dataclasses import dataclass, field
from html import escape

from ....base.errors import printable
from ....base.formatting import join_truncated
from ....readers.read_report import ReadReport

TITLE = "What was understood"


@dataclass
class InputSummary:
    """The files and values of a request, as they were read.

    Attributes:
        files: How each file was read.
        facts: The values that are simulated, by topic. The first line of a topic is its summary.
        general_warnings: The warnings that belong to no file.
    """

    files: list[ReadReport] = field(default_factory=list)
    facts: dict[str, list[str]] = field(default_factory=dict)
    general_warnings: list[str] = field(default_factory=list)

    @property
    def warnings(self) -> list[str]:
        """The readings that may be wrong, each with the alternative and the option that chooses it."""
        # A warning that several files share is given once, so a placeholder stands for the name of the file.
        placeholder = "\0"
        files_by_template: dict[str, list[str]] = {}
        for report in self.files:
            for warning in report.warnings:
                template = warning.replace(f"{report.file}: ", f"{placeholder}: ", 1)
                files_by_template.setdefault(template, []).append(report.file)

        file_warnings = [
            template.replace(placeholder, join_truncated(files)) for template, files in files_by_template.items()
        ]
        return [*file_warnings, *dict.fromkeys(self.general_warnings)]

    def text(self, warnings: bool = True) -> str:
        """Return the record as indented lines, which are followed by the warnings unless `warnings` is false."""
        lines = [f"{TITLE}:"]
        for topic, summary, details in self._entries():
            lines += [f"  {topic}: {summary}", *(f"    {line}" for line in details)]
        if warnings:
            lines += [f"warning: {warning}" for warning in self.warnings]
        return printable("\n".join(lines))

    def line(self) -> str:
        """Return the record as one sentence, without its warnings."""
        entries = (f"{topic}: {', '.join([summary, *details])}" for topic, summary, details in self._entries())
        return f"{TITLE}: {'; '.join(entries)}."

    def html(self) -> str:
        """Return the record and its warnings as an HTML fragment, with all text escaped."""
        items = []
        for topic, summary, details in self._entries():
            lines = "<br>".join(map(escape, [summary, *details]))
            items.append(f"<li><b>{escape(topic)}</b>: {lines}</li>")
        items += [f"<li><b>warning</b>: {escape(warning)}</li>" for warning in self.warnings]
        return f'<h3>{TITLE}</h3><ul style="overflow-wrap:anywhere">{"".join(items)}</ul>' if items else ""

    def __str__(self) -> str:
        return self.text()

    def _entries(self) -> list[tuple[str, str, list[str]]]:
        files = [(file.file, file.format, file.details()) for file in self.files]
        return files + [(topic, lines[0], lines[1:]) for topic, lines in self.facts.items()]
