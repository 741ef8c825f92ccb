"""A large table of samples is read as a small one is, with the same warnings and errors."""

from __future__ import annotations

from pathlib import Path

import pytest

from gossim import InputError
from support.problems import samples_of

PLAIN = "u,y,v\n" + "".join(f"{n / 7},{'abc'[n % 3]},{n * n}e-3\n" for n in range(12))


def read(file, text):
    Path(file).write_text(text)
    try:
        data = samples_of({"name": "csv", "file": file, "target": "y"})
    except InputError as error:
        return str(error).replace(file, "")
    return data.digest, data.class_names, str(data.notes).replace(file, "")


@pytest.mark.parametrize(
    "more",
    [
        "",
        "\n",
        "1,Total,2",
        "\n1,d,2",
        "1,d,2",
        "1,a,",
        "1,a,nan",
        "1_0,a,2",
        "1,5,a,2",
        "#1,a,2",
        '1,"a",2',
        "1, a,2",
        "1,,2",
        "u,y,v",
    ],
)
def test_large_and_small_tables_are_read_alike(folder, pretend, more):
    small = read("small.csv", PLAIN + more)
    pretend.limits(bytes_of_a_large_table=0)
    assert read("large.csv", PLAIN + more) == small


def test_an_endless_line_is_rejected(folder):
    assert "its longest line: has 8,388,609 characters" in read("long.csv", "x," * 2**22 + "y")
