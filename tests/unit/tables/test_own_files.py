"""gossim knows the files that people edit by their content, and its other files by their names."""

from pathlib import Path

import pytest

from gossim.base.files.atomic import RECORD
from gossim.base.files.written import is_as_written
from gossim.base.process.call_cache import one_call
from gossim.runner import merge
from gossim.tables.kept_files import KeptFiles, kept_in
from gossim.tables.own_files import figure_files, figure_name, foreign_files, is_own
from support.stored import runs_in, unpacked


def kept_texts(home):
    files = (file for file in (home / "earlier").rglob("*") if file.is_file())
    return {file.relative_to(home / "earlier").as_posix(): file.read_text() for file in files}


@pytest.mark.parametrize(
    "name",
    [
        "figures/loss.png",
        "scenario.yaml",
        "report.html",
        "trace.json",
        "old/probes.parquet",
        "logs/a.csv",
        "models/0_a/seed_0/mean-finetune.safetensors",
    ],
)
def test_a_name_does_not_make_these_files_gossims(name, tmp_path):
    assert not is_own(tmp_path / name, tmp_path)


def test_models_and_their_drafts_are_known_by_name(tmp_path):
    names = ["mean.safetensors", "worker_12.safetensors", ".mean-finetune.safetensors"]
    assert all(is_own(tmp_path / "models/0_a/seed_0" / name, tmp_path) for name in names)


def test_an_unedited_file_is_replaced_and_deleted_silently(tmp_path, caplog):
    file = tmp_path / "a.csv"
    KeptFiles(tmp_path).write(file, "1\n")
    KeptFiles(tmp_path).write(file, "2\n")
    assert file.read_text() == "2\n"

    file.write_bytes(b"2\r\n")  # as git checks it out on Windows
    KeptFiles(tmp_path).discard(file)
    assert [path.name for path in tmp_path.iterdir()] == [RECORD]
    assert not caplog.text


def test_edited_files_are_kept_with_one_warning(tmp_path, caplog):
    kept = KeptFiles(tmp_path)
    for name in ("a.csv", "b.csv"):
        kept.write(tmp_path / name, name)
    (tmp_path / "a.csv").write_text("edited")
    (tmp_path / "b.csv").write_text("a.csv")  # gossim has written that, but under another name

    kept.write(tmp_path / "a.csv", "new")
    kept.discard(tmp_path / "b.csv", tmp_path / "missing.csv")
    assert kept_texts(tmp_path) == {"1/a.csv": "edited", "1/b.csv": "a.csv"}
    assert (tmp_path / "a.csv").read_text() == "new"
    assert not (tmp_path / "b.csv").exists()
    assert len(caplog.records) == 1


def test_a_second_edit_does_not_replace_the_first(tmp_path):
    kept = KeptFiles(tmp_path)
    for edit in ("first", "second"):
        (tmp_path / "a.csv").write_text(edit)
        kept.write(tmp_path / "a.csv", "new")
    assert kept_texts(tmp_path) == {"1/a.csv": "first", "2/a.csv": "second"}


def test_a_file_that_equals_its_replacement_needs_no_record(tmp_path):
    (tmp_path / "a.csv").write_text("same")
    KeptFiles(tmp_path).write(tmp_path / "a.csv", "same")
    assert not (tmp_path / "earlier").exists()


def test_a_line_that_was_cut_off_spoils_no_other(tmp_path):
    (tmp_path / RECORD).write_bytes(b"12ab")
    KeptFiles(tmp_path).write(tmp_path / "a.csv", "1")
    assert is_as_written(tmp_path / "a.csv")


def test_links_are_not_followed(tmp_path):
    home, outside = tmp_path / "out", tmp_path / "outside"
    home.mkdir()
    outside.write_text("mine")
    (home / RECORD).symlink_to(outside)
    (home / "a.csv").symlink_to(outside)

    KeptFiles(home).write(home / "a.csv", "new")
    assert outside.read_text() == "mine"
    assert (home / "earlier/1/a.csv").is_symlink()


def test_the_directories_of_a_command_share_one_folder():
    with one_call():
        outer = kept_in(Path("out"))
        assert kept_in(Path("out/points/1")) is outer
        assert kept_in(Path("out/../other")) is not outer
    assert kept_in(Path("out")) is not outer


def test_all_that_may_show_results_counts_as_a_figure(tmp_path):
    shown = ["a.caption.txt", "a.pdf", "a.png", "a.svg", "results.tex", "curves/a.png", "compared_with_b/a.png"]
    for name in [*shown, "notes.txt", "final/a.png"]:
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).touch()
    assert figure_files(tmp_path) == [tmp_path / name for name in shown]


@pytest.mark.release
@pytest.mark.sample("0.1", "0.18")
@pytest.mark.parametrize("release", [f"0.{minor}" for minor in range(1, 19)])
def test_the_tables_of_every_release_are_known(release):
    runs = [unpacked(release) / run for run in runs_in(unpacked(release)) if "/cells/" not in run]
    assert runs
    foreign = [file for run in runs for file in foreign_files(run, run)]
    assert {file.name for file in foreign} == {"scenario.yaml"}


def test_a_merge_keeps_a_file_that_differs_from_the_part_only_in_its_content(tmp_path):
    point = tmp_path / "out" / "point"
    for folder, rate in ((tmp_path / "part", 1), (point, 2)):
        folder.mkdir(parents=True)
        (folder / "notes.txt").write_text(f"rate {rate}")
        (folder / "copied.txt").write_text("the same")

    merge._copy(tmp_path / "part", point, KeptFiles(tmp_path / "out"))
    assert kept_texts(tmp_path / "out") == {"1/point/notes.txt": "rate 2"}


def test_a_copy_under_another_name_is_the_users(tmp_path):
    KeptFiles(tmp_path).write(tmp_path / "overview.png", "drawn")
    for name in ("my_overview.png", "overview.png.old"):
        (tmp_path / name).write_text("drawn")
    assert [file.name for file in tmp_path.iterdir() if is_as_written(file)] == ["overview.png"]


def test_measures_with_special_characters_have_their_own_figures():
    assert len({figure_name("overview", name) for name in ("α", "β", "-")}) == 3
    assert figure_name("overview", "test_loss") == "overview_test_loss"
