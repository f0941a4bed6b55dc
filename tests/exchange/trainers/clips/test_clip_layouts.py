"""Files exported next to the features: ordered path lists, ground truth and label pickles."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from features.datasets.base import NORMAL, Annotation
from features.datasets.formats.unpickle import read_plain_pickle
from features.errors import ConfigError
from features.exchange.trainers.clips.shared.label_files import write_pickle
from features.exchange.trainers.clips.shared.lists import (
    ClipExport,
    ClipVideo,
    concatenate_ground_truth,
    ordered_list_writer,
)
from features.exchange.trainers.clips.table import TRAINERS, get_trainer


def video(name: str, split: str = "test", category: str = NORMAL, frames: int = 50, **changes: object) -> ClipVideo:
    """Build a video of three clips plus two frames, with an anomaly in frames 10 to 19."""
    annotation = Annotation(category, ((10, 20),) if category != NORMAL else ())
    fields: dict[str, object] = {"labels": annotation.labels(frames), "rows": frames // 16, "aligned": True}
    return ClipVideo(name, split, annotation, **(fields | changes))  # type: ignore[arg-type]


VIDEOS = [
    video("n1", "train"),
    video("a1", "train", "Fighting", labels=np.full(50, -1, np.int8)),
    video("n2", "train"),
    video("n3"),
    video("a2", "test", "Arson"),
    video("a3", "test", "Fighting", frames=60, rows=4),
]
CROPS = 10


def export_lists(
    name: str, folder: Path, videos: Sequence[ClipVideo] = VIDEOS, crops: int = CROPS, classes: Sequence[str] = ()
) -> list[str]:
    files: Mapping[str, Sequence[str]] = {
        clip_video.name: [f"/f/{clip_video.name}__{crop}.npy" for crop in range(crops)] for clip_video in videos
    }
    return TRAINERS[name].finish(ClipExport(folder, videos, files, "ucf", classes))


def lines(path: Path) -> list[str]:
    return path.read_text().splitlines()


class TestPathLists:
    def test_abnormal_videos_come_first_and_count_is_reported(self, tmp_path: Path) -> None:
        remarks = export_lists("rtfm", tmp_path, crops=1)
        assert lines(tmp_path / "ucf-i3d-train-10crop.list") == [f"/f/{name}__0.npy" for name in ("a1", "n1", "n2")]
        assert lines(tmp_path / "ucf-i3d-test-10crop.list") == [f"/f/{name}__0.npy" for name in ("a2", "a3", "n3")]
        assert remarks == [
            "ucf-i3d-train-10crop.list: 3 lines, the first 1 abnormal",
            "ucf-i3d-test-10crop.list: 3 lines, the first 2 abnormal",
            "gt-ucf.npy: 160 frames, 20 abnormal; gt-ucf.csv: the order of the concatenated scores",
        ]
        assert lines(tmp_path / "gt-ucf.csv") == ["video,frames", "a2,48", "a3,64", "n3,48"]

    def test_a_plug_in_writer_fills_in_and_quotes_its_own_advice(self, tmp_path: Path) -> None:
        writer = ordered_list_writer("{}.list", "{}-test.list", "gt-{}.npy", use="{number} {test} {truth}")
        first, *_ = writer(ClipExport(tmp_path, [], {}, "vids #1"))
        assert first.endswith("from the line number: 0 'vids #1-test.list' 'gt-vids #1.npy'")

    def test_the_ground_truth_has_sixteen_labels_a_clip_in_the_lists_order(self, tmp_path: Path) -> None:
        export_lists("rtfm", tmp_path, crops=1)
        truth = np.load(tmp_path / "gt-ucf.npy")
        assert truth.dtype == np.float64
        assert np.flatnonzero(truth).tolist() == [*range(10, 20), *range(58, 68)]

    def test_urdmu_lists_every_crop(self, tmp_path: Path) -> None:
        remarks = export_lists("urdmu", tmp_path)
        assert lines(tmp_path / "ucf_Train.list")[:11] == [*(f"/f/a1__{n}.npy" for n in range(10)), "/f/n1__0.npy"]
        assert "30 lines, the first 10 abnormal" in remarks[0]

    def test_urdmu_identifies_normal_videos_by_file_name(self) -> None:
        named = [video("01_001"), video("Normal_3"), video("y_label_A"), video("a1", category="Arson")]
        assert [TRAINERS["urdmu"].place(clip_video) for clip_video in named] == [
            "Normal_01_001",
            "Normal_3",
            "y_label_A",
            "a1",
        ]
        with pytest.raises(ConfigError, match="Normal_Crash is abnormal"):
            TRAINERS["urdmu"].check([video("Normal_Crash", category="crash")])

    def test_deepmil_lists_the_first_crop_alone(self, tmp_path: Path) -> None:
        export_lists("deepmil", tmp_path)
        assert lines(tmp_path / "ucf_train.list") == [f"/f/{name}__0.npy" for name in ("a1", "n1", "n2")]

    def test_vadclip_names_classes_and_tests_on_the_sixth_crop(self, tmp_path: Path) -> None:
        export_lists("vadclip", tmp_path)
        assert lines(tmp_path / "ucf_train.csv")[:2] == ["path,label", "/f/a1__0.npy,Fighting"]
        assert lines(tmp_path / "ucf_test.csv") == [
            "path,label",
            "/f/a2__5.npy,Arson",
            "/f/a3__5.npy,Fighting",
            "/f/n3__5.npy,Normal",
        ]

    def test_vadclip_takes_all_codes_of_xd_violence_from_the_name(self, tmp_path: Path) -> None:
        named = [video("x__#1_label_B1-B6-0", "train", "fighting"), video("y_label_A", "train")]
        export_lists("vadclip", tmp_path, named, crops=1)
        assert [line.rpartition(",")[2] for line in lines(tmp_path / "ucf_train.csv")] == ["label", "B1-B6-0", "A"]

    def test_vadclip_gets_intervals_and_their_classes(self, tmp_path: Path) -> None:
        export_lists("vadclip", tmp_path)
        segments, labels = (
            np.load(tmp_path / f"gt_{name}_ucf.npy", allow_pickle=True) for name in ("segment", "label")
        )
        assert segments.tolist() == [[[10, 20]], [[10, 20]], [[0, 48]]]
        assert labels.tolist() == [["Arson"], ["Fighting"], ["A"]]
        assert b"numpy._core" not in (tmp_path / "gt_label_ucf.npy").read_bytes()

    def test_vadclip_is_tested_on_the_first_crop_of_xd_violence(self, tmp_path: Path) -> None:
        named = [video("x__#1_label_B1-0-0", category="fighting"), video("y_label_A")]
        export_lists("vadclip", tmp_path, named)
        assert lines(tmp_path / "ucf_test.csv")[1] == "/f/x__#1_label_B1-0-0__0.npy,B1-0-0"
        assert np.load(tmp_path / "gt_label_ucf.npy", allow_pickle=True).tolist() == [["B1"], ["A"]]
        several = [video("x__#1_label_B1-G-0", category="fighting")]
        expected = "no segments: the classes of the intervals of x__#1_label_B1-G-0 are not annotated"
        assert export_lists("vadclip", tmp_path, several)[-1] == expected

    def test_lagovad_gets_intervals_as_fractions_of_the_video(self, tmp_path: Path) -> None:
        assert export_lists("lagovad", tmp_path, crops=1) == [
            "ucf_test_anno.json: 3 videos",
            "test.csv: the order of the concatenated scores",
        ]
        first, *_, last = json.loads((tmp_path / "ucf_test_anno.json").read_text())
        assert (first["path"], first["class_name"], first["anomaly_span"]) == ("/f/a2__0.npy", "Arson", [[0.2, 0.4]])
        assert (last["class_name"], last["anomaly_span"]) == ("Normal", [])

    def test_anomalyclip_gets_frames_and_class_ids(self, tmp_path: Path) -> None:
        with pytest.raises(ConfigError, match="one vector per frame, but n1 has 3 for 50 frames"):
            TRAINERS["anomalyclip"].check(VIDEOS)
        remarks = export_lists("anomalyclip", tmp_path, crops=1, classes=("Arson", "car accident", "Fighting"))
        assert lines(tmp_path / "Anomaly_Train_Abnormal.txt") == ["/f/a1__0 1 3 2"]
        assert lines(tmp_path / "ucf_labels.csv") == ["id,name", "0,Arson", "1,Car_accident", "2,Fighting", "3,Normal"]
        assert "set normal_id: 3" in remarks[3]
        annotation = lines(tmp_path / "Temporal_Anomaly_Annotation_for_Testing_Videos.txt")
        assert annotation[1] == "a2.mp4  Arson  11  20  -1  -1"

    def test_hlnet_takes_the_label_from_the_name(self, tmp_path: Path) -> None:
        named = [video("x__#1_label_B1-0-0", "train", "B1"), video("y_label_A", "train"), video("z_label_A")]
        TRAINERS["xd"].check(named)
        export_lists("xd", tmp_path, named, crops=5)
        assert len(lines(tmp_path / "rgb.list")) == 10
        assert len(np.load(tmp_path / "gt.npy")) == 48
        with pytest.raises(ConfigError, match="n1: HL-Net takes the label from the name"):
            TRAINERS["xd"].check(VIDEOS)

    @pytest.mark.parametrize(
        ("changes", "why"),
        [
            ({"labels": None}, "the labels of t are not known"),
            ({"labels": np.full(50, -1, np.int8)}, "the labels of t are not known"),
            ({"aligned": False}, "rows of t are not consecutive clips of 16 frames"),
            ({"aligned": False}, "in the config, add 'length: 16, stride: 16, fps: null' to 'clips'"),
        ],
    )
    @pytest.mark.parametrize("layout", ["rtfm", "urdmu"])
    def test_missing_ground_truth_is_explained(
        self, changes: dict[str, object], why: str, layout: str, tmp_path: Path
    ) -> None:
        remarks = export_lists(layout, tmp_path, [video("t", **changes)])
        assert remarks[-1].startswith("no ground truth: ") and why in remarks[-1]
        assert "gt-ucf.npy" not in " ".join(remarks), "no trainer is told to read what is not there"
        assert not list(tmp_path.glob("gt*"))

    def test_clip_count_matching_no_tail_rule_gives_no_ground_truth(self, tmp_path: Path) -> None:
        remarks = export_lists("rtfm", tmp_path, [video("t", frames=50, rows=9)])
        assert (
            "no ground truth: t: 50 labels give 3 clips of 16 frames under 'drop', but the features have 9"
            in remarks[-1]
        )

    def test_clips_past_the_end_repeat_the_last_label(self) -> None:
        clip_video = video("t", labels=np.repeat([0, 1], [40, 10]).astype(np.int8), rows=4)
        assert concatenate_ground_truth([clip_video]).tolist() == [0.0] * 40 + [1.0] * 24


class TestLabelFiles:
    def test_arnet_gets_splits_and_pickles(self, tmp_path: Path) -> None:
        remarks = export_lists("arnet", tmp_path)
        assert lines(tmp_path / "train_split.txt") == ["n1", "a1", "n2"]
        frames = read_plain_pickle(tmp_path / "GT" / "frame_label.pickle")
        assert sorted(frames) == ["a2", "a3", "n1", "n2", "n3"]
        assert (frames["a2"].shape, int(frames["a2"].sum())) == ((50,), 10)
        assert frames["a3"].shape == (64,), "as long as the scores of a last clip that was filled up"
        assert read_plain_pickle(tmp_path / "GT" / "video_label.pickle")["a1"] == [1.0]
        assert remarks[-1] == "GT/frame_label.pickle: 5 of 6 videos"

    def test_lad2000_gets_classes_by_name_and_normal_last(self, tmp_path: Path) -> None:
        known = [clip_video for clip_video in VIDEOS if clip_video.known]
        TRAINERS["lad2000"].check(known)
        export_lists("lad2000", tmp_path, known)
        labels = read_plain_pickle(tmp_path / "GT" / "video_label_IET.pickle")
        assert labels == {"n1": 2, "n2": 2, "n3": 2, "a2": 0, "a3": 1}
        assert read_plain_pickle(tmp_path / "GT" / "frame_label_IET.pickle")["a3"].shape == (1, 64), (
            "as long as its scores"
        )

    def test_lad2000_class_ids_include_absent_classes(self, tmp_path: Path) -> None:
        known = [clip_video for clip_video in VIDEOS if clip_video.known]
        export_lists("lad2000", tmp_path, known, classes=("Abuse", "Arson", "Burglary", "Fighting"))
        labels = read_plain_pickle(tmp_path / "GT" / "video_label_IET.pickle")
        assert labels == {"n1": 4, "n2": 4, "n3": 4, "a2": 1, "a3": 3}

    def test_lad2000_is_fully_supervised(self) -> None:
        with pytest.raises(ConfigError, match=r"needs the labels of all frames, but they are unknown for 1, e\.g\. a1"):
            TRAINERS["lad2000"].check(VIDEOS)

    def test_mist_gets_lengths_of_normal_videos_and_masks_of_others(self, tmp_path: Path) -> None:
        TRAINERS["mist"].check(VIDEOS)
        export_lists("mist", tmp_path)
        assert lines(tmp_path / "SH_Train_new.txt") == ["n1,0", "a1,1", "n2,0"]
        assert lines(tmp_path / "SH_Test_NEW.txt") == ["a2,1,-1", "a3,1,-1", "n3,0,50"]
        masks = {path.stem: np.load(path) for path in (tmp_path / "test_frame_mask").iterdir()}
        assert {name: (len(mask), int(mask.sum())) for name, mask in masks.items()} == {"a2": (50, 10), "a3": (64, 10)}
        assert lines(tmp_path / "Temporal_Anomaly_Annotation_New.txt")[1:] == [
            "a2.mp4\tArson\t11\t20\t-1\t-1\t50",
            "a3.mp4\tFighting\t11\t20\t-1\t-1\t60",
        ]

    def test_sultani_annotation_is_one_based_with_at_most_two_intervals(self, tmp_path: Path) -> None:
        export_lists("sultani", tmp_path)
        assert lines(tmp_path / "Temporal_Anomaly_Annotation.txt") == [
            "n3.mp4  Normal  -1  -1  -1  -1",
            "a2.mp4  Arson  11  20  -1  -1",
            "a3.mp4  Fighting  11  20  -1  -1",
        ]
        for runs, why in {
            ((0, 1), (3, 4), (6, 7)): "a2 has 3 abnormal intervals, but UCF-Crime's format allows two",
            None: "the abnormal frames of a2 are not annotated",
        }.items():
            clip_video = replace(VIDEOS[4], annotation=Annotation("Arson", runs))
            assert export_lists("sultani", tmp_path, [clip_video])[0] == f"no Temporal_Anomaly_Annotation.txt: {why}"

    def test_pickles_use_numpy_1_module_paths(self, tmp_path: Path) -> None:
        write_pickle(tmp_path / "labels.pickle", {"v": np.zeros(3, np.float32)})
        content = (tmp_path / "labels.pickle").read_bytes()
        assert b"numpy.core.multiarray" in content and b"numpy._core" not in content
        assert read_plain_pickle(tmp_path / "labels.pickle")["v"].tolist() == [0.0, 0.0, 0.0]


def test_unknown_trainer_suggests_closest_name() -> None:
    with pytest.raises(ConfigError, match=r"unknown trainer 'rtmf' .did you mean 'rtfm'"):
        get_trainer("rtmf")
