"""Build the playground as a static site. From then on, `gossim lab` can also edit algorithms."""

from __future__ import annotations

import argparse
from pathlib import Path

from ..base.errors import InputError
from ..base.formatting import readable_bytes
from .site import build


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m gossim.interactive", description=__doc__)
    parser.add_argument("folder", nargs="?", type=Path, default=Path("playground"), help="default: playground")
    folder = parser.parse_args().folder
    try:
        size_bytes = build(folder)
    except (InputError, OSError) as error:
        parser.exit(2, f"error: {error}\n")
    print(f"Wrote {folder / 'index.html'}, with {readable_bytes(size_bytes)} in all. To try it:")
    print(f"    python -m http.server --bind 127.0.0.1 --directory {folder}")


if __name__ == "__main__":
    main()
