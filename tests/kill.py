"""Kill runs and sweeps at random points, as `kill -9` does, and check that they resume and end in the same tables.

python tests/kill.py --times 100 [--seed 0]        (make kill TIMES=100)
"""

from __future__ import annotations

import argparse
import random
import subprocess
import sys
import traceback
from collections import Counter
from pathlib import Path
from tempfile import TemporaryDirectory

sys.path.insert(0, str(Path(__file__).parent))

from support.kills import Field, drawn

STEPS = 500
"""Gradient steps of an arm: a run of a second or so, in which some thirty files are renamed."""


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--times", type=int, default=100)
    parser.add_argument("--seed", type=int, default=0)
    asked = parser.parse_args()
    random_ = random.Random(asked.seed)
    counts: Counter[str] = Counter()
    late = wrong = 0
    with TemporaryDirectory(prefix="gossim-kills-") as folder:
        field = Field(Path(folder), steps=STEPS, forked=sys.platform == "linux")
        for number in range(asked.times):
            kill = drawn(random_)
            try:
                killed = field.check(kill, number)
            except AssertionError as error:
                wrong += 1
                print(f"{number}: {error}", flush=True)
                continue
            except subprocess.TimeoutExpired as error:
                wrong += 1
                print(f"{number}: {kill}: {error}\n{traceback.format_exc()}", flush=True)
                continue
            late += not killed
            print(f"{number}: {kill}: {'the same tables' if killed else 'had ended before'}", flush=True)
            counts[f"{kill.signal.name}: {kill.command}, {kill.jobs} at a time, {kill.where}"] += killed
    for what, count in sorted(counts.items()):
        print(f"{count:4d}  {what}")
    print(f"{sum(counts.values())} killed and the same afterwards, {late} had ended before, {wrong} wrong")
    sys.exit(wrong > 0)


if __name__ == "__main__":
    main()
