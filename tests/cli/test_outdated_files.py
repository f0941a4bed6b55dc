"""A command that fills a folder names the files of earlier calls there, and deletes nothing."""

from pathlib import Path

import numpy as np
import pytest

from features.exchange.export.output import staged_export
from tests.support.typed_commands import typed as typed
from tests.support.typed_commands import write_videos

MODEL = """
class Mean:
    reads = ("clips",)

    def score(self, video):
        return video.open("clips")["features"][:].mean((1, 2))
"""
CONFIG = "root: v\nreport: table\nfeatures: {clips: 'idea.py:one'}\nmodels: ['model.py:Mean']\n"


def touch(folder, *names):
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).touch()


@pytest.mark.parametrize(
    ("video_folder", "written", "outdated", "unrelated"),
    [
        (".", "a.npy", "b.npy", ["b.txt", "._b.npy", "mine/b.npy"]),
        (".", "a/0001.csv", "b/0007.csv", ["b.csv", ".cache/1.csv", "b/deeper/1.csv"]),
        ("i3d[1]/rgb", "i3d[1]/rgb/a/feature.npy", "i3d[1]/rgb/b/feature.npy", ["i3d[1]/flow/b/feature.npy"]),
        ("features", "lists/a.txt", "lists/b.txt", ["code/requirements.txt"]),
    ],
)
def test_only_files_that_a_loader_would_read_are_named(tmp_path, caplog, video_folder, written, outdated, unrelated):
    touch(tmp_path, outdated, *unrelated)
    with staged_export(tmp_path, False, video_folder=tmp_path / video_folder) as staging:
        touch(staging, written)
    assert f"1 file that this export did not write, e.g. {tmp_path / outdated};" in caplog.text
    assert all((tmp_path / name).exists() for name in (written, outdated, *unrelated))


@pytest.fixture
def project(typed):
    write_videos("v/train/t", "v/test/a", "v/test/b")
    Path("v/labels/test").mkdir(parents=True)
    for name in "ab":
        np.save(f"v/labels/test/{name}.npy", np.arange(16) > 7)
    Path("model.py").write_text(MODEL)
    Path("config.yaml").write_text(CONFIG)
    typed("run")


def remove_video(typed):
    Path("v/test/b.mp4").unlink()
    Path("v/labels/test/b.npy").unlink()
    typed("run")


@pytest.mark.integration
def test_the_folder_of_a_removed_video_is_named(typed, project):
    exports = [f"export clips --{option} arnet --out {option} --replace" for option in ("format", "layout")]
    assert not any("also has" in typed(line) for line in exports)
    remove_video(typed)
    assert all("/b/feature.npy; to keep exports apart" in typed(line) for line in exports)


@pytest.mark.integration
def test_figures_of_earlier_results_are_named(typed, project, monkeypatch):
    monkeypatch.setattr("features.cli.shared.runs_export.FIGURE_FORMATS", ["svg"])
    touch(Path("paper"), "method.svg", "drafts/roc.svg")
    assert "also has" not in typed("runs --figures paper --per-video")
    remove_video(typed)
    assert "e.g. paper/qualitative/test_b.svg, paper/scores/test_b.svg;" in typed("runs --figures paper --per-video")
    Path("other.yaml").write_text(CONFIG.replace("one", "two"))
    typed("run --config-file other.yaml")
    assert "paper/roc.svg" in typed("runs --figures paper --per-video")
    in_subfolders = len(list(Path("paper").glob("v-*/**/*.svg")))
    assert f"also has {in_subfolders + 2} files" in typed("runs --figures paper --per-video --config-file other.yaml")


@pytest.mark.integration
def test_the_table_comes_first_and_single_videos_last(typed, project, monkeypatch):
    for module in ("figures.curves", "figures.scores"):
        monkeypatch.setattr(f"features.report.results.{module}.save_figure", lambda _, stem, *rest: print(stem) or [])
    typed("run --config clips=idea.py:two")
    progress, stems = typed("runs --figures paper --per-video").split("2 runs, in percent")
    assert [stem.count("/") for stem in stems.split()] == [2] * 8 + [3] * 8
    assert "figures of single videos: 1 of 4" in progress and "features.clips=idea.py:two)" in progress
    assert "\npaper/roc\n" in typed("runs --figures paper --config none")
