"""All-reduces of different kinds are not pooled."""

from pathlib import Path

import pytest

from gossim.readers.hints import KEYS
from gossim.readers.network.message_times import MeasuredCase, read_measurements
from support import logs

USUAL = logs.nccl_tests()
SLOW = logs.nccl_tests(bytes_per_s=2e9)


def read(*texts):
    """Return the time of each case, and all warnings."""
    files = [f"{number}.txt" for number in range(len(texts))]
    for file, text in zip(files, texts, strict=True):
        Path(file).write_text(text)
    times, accounts = read_measurements(files, None, KEYS)
    return times, [warning for account in accounts for warning in account.warnings]


def rows(text):
    return "".join(line for line in text.splitlines(keepends=True) if not line.startswith("#"))


@pytest.mark.parametrize(
    ("other", "words"),
    [
        (SLOW.replace(" sum", "prod"), "redop prod"),
        (SLOW.replace("float", " int8"), "type int8"),
        (SLOW.replace("float", " half"), "type half"),
        (SLOW.replace("   time", "cputime"), "times of the CPU"),
        (logs.nccl_tests("aaaa", bytes_per_s=2e11), "1 host"),
    ],
    ids=["reduction", "integers", "half", "cputime", "one_host"],
)
def test_the_setup_of_training_is_used_and_the_other_is_named(folder, other, words):
    expected, _ = read(USUAL)
    assert expected[MeasuredCase("allreduce", 4, 2**30)] == pytest.approx(6 * (5e-6 + 2**28 / 1e10), rel=1e-6)
    arrangements = [(other, USUAL), (USUAL + other,)]
    if words.startswith(("redop", "type")):
        arrangements.append((other + rows(USUAL),))
    for texts in arrangements:
        times, (warning,) = read(*texts)
        assert times == expected
        assert words in warning.partition("not those with")[2]


def test_a_single_kind_is_used_for_each_number_of_ranks(folder):
    times, warnings = read(USUAL, logs.nccl_tests("ab").replace("float", " half"))
    assert ({case.workers for case in times}, warnings) == ({2, 4}, [])
    times, (warning,) = read(USUAL.replace("sum", "max"))
    assert len(times) == 10
    assert "only the redop max" in warning


def test_a_table_reports_rows_of_different_kinds(folder):
    table = "operation,workers,size_bytes,seconds,dtype\nallreduce,4,8,1,fp32\nall_reduce,4,{},3,int8\n"
    assert read(table.format(16))[1] == []
    assert "differ in 'dtype' (fp32, int8)" in read(table.format(8))[1][0]
    assert "a table also has" in read(table.format(16), USUAL)[1][0]
