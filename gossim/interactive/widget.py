"""The lab as a notebook's widget. It talks through the kernel, so it needs no port."""

from __future__ import annotations

from typing import Any

import anywidget
import traitlets

from ..base.errors import InputError
from .engine import to_json
from .lessons import PACKAGE
from .local_engine import BUDGETS_S, LocalEngine
from .site import single_page


class LabWidget(anywidget.AnyWidget):
    """Shows the page, and answers its requests with `engine`."""

    _esm = (PACKAGE / "widget.js").read_text(encoding="utf-8")
    page = traitlets.Unicode().tag(sync=True)

    def __init__(self, engine: LocalEngine):
        super().__init__(page=single_page(list(engine.lessons.values()), engine.stored, has_local_engine=True))
        self._engine = engine
        self.on_msg(self._answer)

    def _answer(self, widget: object, message: dict[str, Any], buffers: object) -> None:
        try:
            if message["path"] == "stored":
                answer = self._engine.stored_answer(message["request"])
            else:
                answer = self._engine.respond(message["request"], BUDGETS_S[message["path"]])
        except InputError as error:
            answer = to_json({"error": {"message": str(error)}})
        self.send({"id": message["id"], "answer": answer})
