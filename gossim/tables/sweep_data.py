"""The classes that the pickles of gossim 0.14 and 0.15 name. `gossim.compat.pickles` converts their fields."""

from __future__ import annotations

from typing import Any, Self


class PickledRecord(tuple[Any, ...]):
    """The fields of a named tuple, which differ between releases."""

    def __new__(cls, *fields: Any) -> Self:
        return super().__new__(cls, fields)


Conduct = PickledRecord
Floor = PickledRecord
Weights = PickledRecord
