"""Importing and exporting precomputed poses on the command line."""

import json
import re
import shlex
from pathlib import Path

import numpy as np
import pytest

from features.config.schema import load_config
from features.datasets.formats import pose_format
from features.datasets.people import People, make_people
from features.exchange import importer
from features.pipeline.planning.planner import make_plan
from features.pipeline.planning.run_loader import open_run
from tests.datasets.formats.box_files import frame_boxes, save_boxes
from tests.datasets.formats.crowds import crowd, same
from tests.support.commands import Run, commands
from tests.support.lab import do_all, write_video

pytestmark = pytest.mark.integration

FRAMES = 14
CONFIG = "{dataset: folder, root: videos, store: store, work: work, device: cpu}"


def walkers(seed: int, frames: int = FRAMES) -> People:
    """Return two persons in a 96 x 72 frame."""
    people = crowd(persons=2, frames=frames)
    people.keypoints[..., :2] = people.keypoints[..., :2] % 60 + seed
    return people


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Three videos, two of which have precomputed poses."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "config.yaml").write_text(CONFIG)
    for number, name in enumerate(("train/1", "test/2", "test/3")):
        write_video(tmp_path / "videos" / f"{name}.mp4", FRAMES, seed=number)
    for number in (1, 2):
        pose_format("tracked-person").write(walkers(number), tmp_path / "published" / f"{number}.json")
    return tmp_path


@pytest.fixture
def features(project: Path, capsys: pytest.CaptureFixture[str]) -> Run:
    return commands(capsys)


class TestImport:
    def test_files_are_matched_by_name_and_missing_ones_are_reported(self, features: Run) -> None:
        code, out, _ = features("import", "poses", "published", "--json")
        assert code == 1
        poses, tracks = json.loads(out)["imported"]
        assert (poses["kind"], poses["videos"], poses["imported"], poses["there"]) == ("poses", 3, 2, 2)
        assert (tracks["kind"], tracks["there"]) == ("tracks", 2)
        assert list(poses["failed"]) == ["test/3"]
        assert (
            "test/3 has no precomputed poses; put a file such as 3_alphapose_tracked_person.json"
            in poses["failed"]["test/3"]
        )

    def test_the_summary_is_a_table_with_failures_and_remarks(self, project: Path, features: Run) -> None:
        pose_format("tracked-person").write(People.nobody(), project / "published" / "3.json")
        code, out, _ = features("import", "poses", "published")
        assert code == 0
        assert [line.split() for line in out.split("\n")[1:3]] == [
            ["poses", "3", "3", "0", "0"],
            ["tracks", "3", "3", "0", "0"],
        ]
        assert "remarks\n  test/3: 3.json has no poses in any of the 14 frames" in out

    def test_import_produces_the_same_artifacts_as_a_run(self, project: Path, features: Run) -> None:
        features("import", "poses", "published", "--provenance", "njust")
        config = load_config(
            project / "config.yaml",
            features={"poses": {"backend": "import", "provenance": "njust"}, "tracks": "import"},
            published={"poses": "published"},
        )
        state = open_run(config)
        assert state.present["poses"].sum() == state.present["tracks"].sum() == 2
        assert not make_plan(config, 1).batches.get("poses")

    def test_stored_artifacts_are_not_imported_again(self, features: Run) -> None:
        features("import", "poses", "published")
        poses = json.loads(features("import", "poses", "published", "--json")[1])["imported"][0]
        assert (poses["imported"], poses["there"], len(poses["failed"])) == (0, 2, 1)

    def test_a_changed_file_is_imported_again(self, project: Path, features: Run) -> None:
        features("import", "poses", "published")
        pose_format("tracked-person").write(walkers(9), project / "published" / "1.json")
        poses = json.loads(features("import", "poses", "published", "--json")[1])["imported"][0]
        assert (poses["imported"], poses["there"]) == (1, 2)

    def test_one_based_frame_numbers(self, project: Path, features: Run) -> None:
        people = walkers(1)
        late = make_people(people.frames + 1, people.ids, people.keypoints, people.scores)
        pose_format("tracked-person").write(late, project / "published" / "1.json")
        code, out, _ = features("import", "poses", "published")
        assert code == 1
        assert "so the file counts from 1; set --first-frame 1" in out
        assert "failed\n  train/1" in out.replace("remarks", "")
        poses = json.loads(features("import", "poses", "published", "--first-frame", "1", "--json")[1])["imported"][0]
        assert "train/1" not in poses["failed"]

    def test_boxes_come_from_one_file_of_all_videos(self, project: Path, features: Run) -> None:
        save_boxes(project / "vec" / "bboxes.npy", [frame_boxes(2)] * 3 * FRAMES)
        code, out, _ = features("import", "boxes", "vec", "--json")
        (boxes,) = json.loads(out)["imported"]
        assert (code, boxes["kind"], boxes["imported"], boxes["failed"]) == (0, "boxes", 3, {})
        save_boxes(project / "vec" / "bboxes.npy", [frame_boxes(2)] * FRAMES)
        code, _, err = features("import", "boxes", "vec")
        assert code == 2
        assert "bboxes.npy has entries for 14 frames, but the 1 train and 2 test videos have 42" in err

    def test_missing_folder_is_a_one_line_error(self, features: Run) -> None:
        code, _, err = features("import", "poses", "nowhere")
        assert code == 2
        assert err.startswith("features import: config key 'published': nowhere, the folder of poses, does not exist")

    def test_manifest_lists_only_the_imported_features(self, project: Path, features: Run) -> None:
        (project / "config.yaml").write_text(CONFIG.replace("}", ", features: {boxes: motion}}"))
        features("import", "poses", "published")
        out = features("ls", "videos", "--config-file", "config.yaml")[1]
        assert out.split("\n")[0].split() == ["video", "poses", "tracks"]


class TestNames:
    """An import does not accidentally make the names of a run ambiguous for `features show`."""

    @pytest.fixture(autouse=True)
    def _run(self, project: Path) -> None:
        """Run the pipeline with the precomputed poses of two videos."""
        asked = "features: {poses: import, tracks: import}, published: {poses: published}"
        (project / "config.yaml").write_text(CONFIG.replace("}", f", {asked}}}"))
        do_all(make_plan(load_config(project / "config.yaml"), 1, "config.yaml"))

    def manifests(self) -> list[bytes]:
        return sorted(path.read_bytes() for path in Path("store/roots").iterdir())

    def test_failed_or_identical_import_leaves_manifests_unchanged(self, project: Path, features: Run) -> None:
        before = self.manifests()
        pose_format("tracked-person").write(walkers(5, frames=99), project / "longer" / "1.json")
        assert features("import", "poses", "longer", "--provenance", "njust")[0] == 1
        assert features("import", "poses", "published")[0] == 1  # one video has none, as before
        assert self.manifests() == before
        assert features("show", "videos/test/2/poses")[0] == 0

    def test_interrupted_import_leaves_manifests_unchanged(
        self, project: Path, features: Run, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        def interrupted(job: object, feature: str) -> None:
            raise KeyboardInterrupt

        before = self.manifests()
        with monkeypatch.context() as patch:
            patch.setattr(importer, "extract_batch", interrupted)
            assert features("import", "poses", "published", "--provenance", "njust")[0] == 130
        assert self.manifests() == before

    def test_different_poses_are_ambiguous_until_replaced(self, project: Path, features: Run) -> None:
        pose_format("tracked-person").write(walkers(5), project / "others" / "1.json")
        assert features("import", "poses", "others", "--config", "published={}")[0] == 1
        # Videos that are missing from the import have only the run's poses.
        assert features("show", "videos/test/2/poses")[0] == 0
        code, _, error = features("show", "videos/train/1/poses")
        assert code == 2 and "differs between the configs" in error
        configs = re.findall(r"'.*?'|config\.yaml(?=[,;])", error.split("between the configs ")[1].split("choose")[0])
        assert len(configs) == 2, error
        for config in configs:
            assert features("show", "videos/train/1/poses", "--config-file", *shlex.split(config))[0] == 0
        features("import", "poses", "published")
        assert features("show", "videos/train/1/poses")[0] == 0


class TestExportPoses:
    @pytest.fixture(autouse=True)
    def _imported(self, features: Run) -> None:
        features("import", "poses", "published")

    @pytest.mark.parametrize("name", ["tracked-person", "alphapose", "coco"])
    def test_import_export_round_trip(self, name: str, project: Path, features: Run) -> None:
        code, out, _ = features("export", "poses", "videos/test/2", "--format", name, "--out", "out")
        path = Path("out") / pose_format(name).file_name("2")
        assert (code, out) == (0, f"{path}: 28 poses\n")
        same(pose_format(name).read(path), walkers(2))

    def test_exporting_a_dataset_reports_videos_without_poses(self, features: Run) -> None:
        code, out, _ = features("export", "poses", "videos", "--out", "out")
        assert code == 1
        assert {path.name for path in Path("out").iterdir()} == {f"{n}_alphapose_tracked_person.json" for n in (1, 2)}
        assert "not exported\n  no videos/test/3/poses in store; it failed: test/3 has no precomputed poses" in out

    def test_dropped_information_is_reported(self, features: Run) -> None:
        code, out, _ = features("export", "poses", "videos/test/2", "--format", "trajectories", "--out", "out")
        assert code == 0
        assert "joint scores were dropped" in out
        assert {path.name for path in Path("out/2").iterdir()} == {"0001.csv", "0002.csv"}

    def test_export_uses_source_frames_and_pixels(self, project: Path, features: Run) -> None:
        frames = "features: {frames: {every: 2, max_side: 48}}"
        (project / "config.yaml").write_text(CONFIG.replace("}", f", {frames}}}"))
        whole = walkers(2)
        whole.boxes[:] = 2, 4, 64, 70, 0.5
        pose_format("alphapose").write(whole, project / "published" / "2.json")
        features("import", "poses", "published")
        features("export", "poses", "videos/test/2", "--format", "alphapose", "--out", "out")
        people = pose_format("alphapose").read(next(Path("out").rglob("*.json")))
        assert people.frames.tolist() == [frame for frame in range(0, FRAMES, 2) for _ in range(2)]
        np.testing.assert_allclose(people.keypoints, whole.keypoints[whole.frames % 2 == 0])
        np.testing.assert_allclose(people.boxes[:, :4], whole.boxes[whole.frames % 2 == 0, :4])

    def test_formats_that_need_ids_reject_poses_without_tracks(self, project: Path, features: Run) -> None:
        people = walkers(2)
        nameless = make_people(people.frames, np.full(len(people), -1), people.keypoints, people.scores)
        pose_format("alphapose").write(nameless, project / "published" / "2.json")
        features("import", "poses", "published", "--tracks", "off")
        code, out, _ = features("export", "poses", "videos/test/2", "--out", "out")
        assert code == 1
        assert "videos/test/2 has poses but no tracks, which tracked-person needs; add tracks" in out
        assert features("export", "poses", "videos/test/2", "--out", "out", "--format", "alphapose")[0] == 0

    @pytest.mark.parametrize(
        ("words", "message"),
        [
            (["poses", "videos/nobody"], "no video 'nobody' in videos"),
            (["poses", "elsewhere/1"], "does not start with a dataset"),
            (["poses"], "specify the videos whose poses to export"),
            (["labels", "folder"], "omit the videos"),
            (["poses", "videos", "--format", "njustt"], "did you mean 'njust'"),
        ],
    )
    def test_errors_are_one_line(self, words: list[str], message: str, features: Run) -> None:
        code, _, err = features("export", *words, "--out", "out")
        assert code == 2
        assert message in err
        assert err.count("\n") == 1


def test_colliding_file_names_are_rejected(project: Path, features: Run) -> None:
    write_video(project / "videos" / "test" / "1.mp4", FRAMES, seed=9)
    pose_format("tracked-person").write(walkers(1), project / "published" / "train" / "1.json")
    (project / "published" / "1.json").rename(project / "published" / "test.json")
    features("import", "poses", "published")
    code, _, err = features("export", "poses", "videos", "--out", "out")
    assert code == 2
    assert "train/1 and test/1 would both be written to 1; export them separately" in err


class TestExportLabels:
    @pytest.fixture
    def labels(self, project: Path) -> dict[str, np.ndarray]:
        """Frame labels of the two test videos (1 = abnormal)."""
        by_video = {"2": np.repeat([0, 1], FRAMES // 2), "3": np.zeros(FRAMES, int)}
        folder = project / "videos" / "labels" / "test"
        folder.mkdir(parents=True)
        for name, values in by_video.items():
            np.save(folder / f"{name}.npy", values.astype(np.uint8))
        return by_video

    @pytest.mark.parametrize(
        ("layout", "ending", "abnormal"), [("shanghaitech", ".npy", 1), ("ubnormal", "_tracks.txt", 0)]
    )
    def test_exported_labels_follow_the_layout_convention(
        self, layout: str, ending: str, abnormal: int, labels: dict[str, np.ndarray], features: Run
    ) -> None:
        code, out, _ = features("export", "labels", "--layout", layout, "--out", "gt/test_frame_mask")
        assert (code, out) == (0, f"gt/test_frame_mask: 2 files, {2 * FRAMES} frames, {FRAMES // 2} abnormal\n")
        for name, values in labels.items():
            with (Path("gt/test_frame_mask") / f"{name}{ending}").open("rb") as file:
                assert ((np.load(file, allow_pickle=False) == abnormal) == (values == 1)).all()

    def test_videos_without_labels_are_counted(self, labels: dict[str, np.ndarray], features: Run) -> None:
        Path("videos/labels/test/3.npy").unlink()
        assert features("export", "labels", "--out", "gt")[1].endswith("; 1 video without labels\n")

    def test_dataset_without_labels_is_an_error(self, features: Run) -> None:
        code, _, err = features("export", "labels", "--out", "gt")
        assert code == 2
        assert "folder has no frame labels for test videos" in err
