"""Tracks as MOTChallenge files, compared with the known paths of two people."""

import json
import shutil
from collections.abc import Iterator
from contextlib import chdir
from pathlib import Path

import numpy as np
import pytest

from features.exchange.export.mot import convert_tracks
from features.pipeline.planning.planner import make_plan
from features.video.index import VideoIndex
from features.video.sampling import Sampling
from tests.support.commands import Run, commands
from tests.support.lab import Lab, do_all, write_video

FRAMES = 14
# frame, ID, left, top, width, height, all counted from 0
TRUTH = np.array([row for at in range(FRAMES) for row in ([at, 0, 4 + at, 6, 20, 30], [at, 1, 70 - at, 35, 18, 33])])
INDEX = VideoIndex("", "pyav", 3, 72, 96, 0, (0, 0.1, 0.2), (0,))


def convert(*rows: list[float], index: VideoIndex = INDEX, **sampling: object) -> tuple[list[list[float]], list[str]]:
    names = ("frame", "id", "x1", "y1", "x2", "y2", "score", "label")
    table = dict(zip(names, map(np.array, zip(*rows, strict=True)), strict=False))
    converted, notes = convert_tracks(table, index, Sampling(**sampling))
    return converted.tolist(), notes


def test_untracked_rows_and_poses_without_a_box_are_left_out() -> None:
    rows = [0, 4, 1, 2, 6, 9, 0.5, 0], [0, -1, 1, 2, 6, 9, 0.5, 3], [1, 4, *[np.nan] * 5, 0]
    assert convert(*rows) == ([[1, 5, 2, 3, 5, 7, 0.5]], [])


def test_repeated_frame_is_written_once() -> None:
    rows, notes = convert(*([at, at, 1, 2, 6, 9, 0.5] for at in range(5)), policy="fps", fps=20)
    assert ([row[:2] for row in rows], notes) == ([[1, 1], [2, 3], [3, 5]], [])


def test_missing_frames_keep_their_numbers() -> None:
    index = VideoIndex("", "pyav", 3, 72, 96, 0, (0, 0.2, 0.3), (0,), missing=(1,))
    rows, (note,) = convert(*([at, 0, 1, 2, 6, 9, 0.5] for at in range(3)), index=index)
    assert [row[0] for row in rows] == [1, 3, 4] and "as misses" in note


def test_repeated_id_keeps_its_best_box() -> None:
    rows, (note,) = convert(*([0, track, 1, 2, 6, 9, score] for track, score in ((3, 0.2), (3, 0.7), (1, 0.1))))
    assert [(row[1], row[6]) for row in rows] == [(2, 0.1), (4, 0.7)] and "highest score" in note


def test_several_classes_are_reported() -> None:
    rows, (note,) = convert([0, 0, 1, 2, 6, 9, 0.5, 0], [0, 1, 1, 2, 6, 9, 0.5, 59])
    assert len(rows) == 2 and "as pedestrians" in note


def write_inputs(lab: Lab) -> None:
    """Write the videos `two` and `empty`, with their boxes and AlphaPose's poses."""
    write_video(lab.videos / "two.mp4", FRAMES)
    write_video(lab.videos / "empty.mp4", FRAMES, seed=1)
    np.savez(
        "boxes.npz",
        two_boxes=np.hstack([TRUTH[:, 2:4], TRUTH[:, 2:4] + TRUTH[:, 4:]]),
        two_offsets=2 * np.arange(FRAMES + 1),
        empty_boxes=np.empty((0, 4)),
        empty_offsets=np.zeros(FRAMES + 1, int),
    )
    poses = [
        {"image_id": f"{at}.jpg", "idx": track, "box": box, "score": 2, "keypoints": [*box[:2], 1] * 17}
        for at, track, *box in TRUTH.tolist()
    ]
    Path("poses").mkdir()
    Path("poses/two.json").write_text(json.dumps(poses))
    Path("poses/empty.json").write_text("[]")


@pytest.fixture(scope="module", params=["boxes", "poses"])
def project(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """Tracks on every second frame, at 50 x 38 pixels, so that the two axes have different scales."""
    lab = Lab(tmp_path_factory.mktemp("mot"))
    features = {
        "frames": {"every": 2, "max_side": 50},
        "boxes": {"backend": "import", "files": str(lab.folder / "boxes.npz")},
        "poses": "import",
        "tracks": {"of": "boxes"} if request.param == "boxes" else "import",
    }
    with chdir(lab.folder):
        write_inputs(lab)
        do_all(make_plan(lab.config(features=features, models=[], published={"poses": "poses"}), cores=1))
        yield lab.folder


@pytest.mark.integration
class TestCommand:
    @pytest.fixture
    def features(self, project: Path, capsys: pytest.CaptureFixture[str]) -> Run:
        return commands(capsys)

    def test_files_have_the_source_frames_and_pixels(self, features: Run, tmp_path: Path) -> None:
        code, out, _ = features("export", "tracks", "videos", "--format", "mot", "--out", tmp_path)
        assert (code, out.count("as misses"), (tmp_path / "empty.txt").read_text()) == (0, 1, "")
        assert (tmp_path / "two.txt").read_text().splitlines() == [
            f"{at + 1},{track + 1},{left + 1}.00,{top + 1}.00,{width}.00,{height}.00,1,1,1,-1"
            for at, track, left, top, width, height in TRUTH[TRUTH[:, 0] % 2 == 0]
        ]

    def test_an_evaluator_misses_only_the_skipped_frames(self, features: Run, tmp_path: Path) -> None:
        from trackers.eval import evaluate_mot_sequence

        features("export", "tracks", "videos", "--format", "mot", "--out", tmp_path)
        np.savetxt(tmp_path / "gt.txt", np.add(TRUTH, [1, 1, 1, 1, 0, 0]), "%d,%d,%d,%d,%d,%d,1,1,1")
        result = evaluate_mot_sequence(tmp_path / "gt.txt", tmp_path / "two.txt").CLEAR
        assert (result.MOTA, result.MOTP, result.IDSW) == (0.5, 1, 0)

    def test_video_without_an_index_is_not_exported(self, features: Run, project: Path, tmp_path: Path) -> None:
        store = shutil.copytree(project / "store", tmp_path / "store", ignore=shutil.ignore_patterns("sources"))
        code, out, _ = features("export", "tracks", "videos", "--format", "mot", "--store", store, "--out", tmp_path)
        assert (code, out.count("the store has no index"), [*tmp_path.glob("*.txt")]) == (1, 2, [])

    def test_unknown_format_lists_mot(self, features: Run, tmp_path: Path) -> None:
        code, _, err = features("export", "tracks", "videos", "--format", "mot17", "--out", tmp_path)
        assert code == 2 and "(did you mean 'mot'?); available: csv, parquet, npy, mot" in err
