"""Search random scenarios for violations of the laws: `make laws`, or `python tests/laws.py --help`."""

from __future__ import annotations

import sys

from support.law_search import main

if __name__ == "__main__":
    sys.exit(main())
