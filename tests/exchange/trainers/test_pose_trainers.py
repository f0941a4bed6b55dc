"""The files of the pose layouts, and the numbers and omissions of their steps. `bench.trainers` runs their scripts."""

import json
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from features.cli import main
from features.datasets.formats import pose_format
from features.datasets.people import make_people
from features.exchange.trainers.poses.layout import PoseExport, PoseVideo
from features.exchange.trainers.poses.stgnf import count_windows
from features.exchange.trainers.poses.table import POSE_LAYOUTS
from features.exchange.trainers.script import plan_script
from features.exchange.trainers.script_text import script_text
from features.exchange.trainers.steps import NO_OPTIONS
from tests.exchange.trainers.exports import all_steps, replacements
from tests.support.lab import write_video
from tests.support.mock_trainer import run_with_arrays


def video(*tracks, size=(480, 856), labels=(0, 1) * 50):
    """Return an exported video. A track is its frames, or their number."""
    frames = SimpleNamespace(index=lambda: SimpleNamespace(unstretched_size=size))
    arrays = [np.arange(track) if isinstance(track, int) else np.array(track) for track in tracks]
    return PoseVideo(frames, "01_0001", arrays, np.array(labels, np.int8))


ORDINARY = (video(90),)


def steps(name, train=ORDINARY, test=ORDINARY):
    (repository,) = (each for layout in POSE_LAYOUTS.values() for each in layout.repositories if each.name == name)
    export = PoseExport(Path(), Path("/out"), train, test, {}, 0)
    return all_steps([repository], export, Path("/out"), NO_OPTIONS)


@pytest.mark.parametrize("name", ["STG-NF", "MoCoDAD", "DCMD"])
class TestEveryRepository:
    def test_an_ordinary_export_needs_no_step_for_its_numbers(self, name):
        text = steps(name)
        assert "cp /out/test.csv order.csv" in text
        for word in ("--seg_len", "first video", "vid_res", "seg_stride", "last label", "not scored"):
            assert word not in text

    @pytest.mark.parametrize(
        ("videos", "reason"),
        [
            ({"train": []}, "it needs normal training videos"),
            ({"test": []}, "it needs test videos"),
            ({"test": [video(90, labels=[0] * 90)]}, "its test fails without abnormal frames"),
            ({"test": [video(90, labels=[1] * 90)]}, "its test fails without normal frames"),
        ],
    )
    def test_what_is_lacking_replaces_the_steps(self, name, videos, reason):
        assert steps(name, **videos).startswith(f"\n{name} cannot run on this export: {reason}")

    def test_poses_after_the_last_label_are_skipped(self, name):
        assert "last label" not in steps(name, test=[video(100)])
        assert " + 7" in steps(name, test=[video(103), video(20, range(60, 107)), video(90)])


class TestStgnfSteps:
    @pytest.mark.parametrize(
        ("track", "stride", "windows"),
        [
            (8, 1, 0),
            (9, 6, 1),
            (14, 6, 1),
            (15, 6, 2),
            (15, 1, 7),
            ([0, *range(3, 11)], 1, 1),
            ([0, *range(4, 12)], 1, 0),
        ],
    )
    def test_windows_are_counted_as_by_its_loader(self, track, stride, windows):
        assert count_windows([video(3, track), video()], 8, stride) == windows

    @pytest.mark.parametrize(("train", "test", "window"), [(24, 90, 20), (20, 90, 16), (90, 13, 8), (5, 6, 4)])
    def test_the_window_fits_both_splits_and_has_an_odd_kernel(self, train, test, window):
        assert f"train_eval.py --seg_len {window}\n" in steps("STG-NF", [video(2, train)], [video(test)])

    def test_scattered_poses_fill_no_window(self):
        assert "cannot run on this export: its shortest window" in steps("STG-NF", [video(range(0, 400, 5))])

    @pytest.mark.parametrize("split", ["train", "test"])
    def test_only_the_first_video_needs_a_long_track(self, split):
        assert "first video" in steps("STG-NF", **{split: [video(24), video(90)]})
        assert "first video" not in steps("STG-NF", **{split: [video(25), video(), video(90)]})


class TestMocodadSteps:
    @pytest.mark.parametrize("repository", POSE_LAYOUTS["mocodad"].repositories, ids=lambda each: each.name)
    def test_the_order_of_the_tracks_does_not_depend_on_the_disk(self, repository):
        edits = replacements(script_text(plan_script(repository, [], Path("/out"), NO_OPTIONS)))
        assert {"in sorted(folder_names):", "in sorted(csv_file_names):"} <= {*edits.values()}

    def test_the_frame_size_is_the_largest_width_and_height(self):
        text = steps("MoCoDAD", [video(90, size=(720, 400))], [video(90), video(90, size=(300, 1280))])
        assert replacements(text)["vid_res: [856,480]"] == "vid_res: [1280,720]"

    @pytest.mark.parametrize(
        ("name", "longest", "stride"),
        [("MoCoDAD", 31, 6), ("MoCoDAD", 30, 5), ("MoCoDAD", 6, 1), ("DCMD", 37, 6), ("DCMD", 36, 5), ("DCMD", 6, 1)],
    )
    def test_a_training_window_fits_the_longest_track(self, name, longest, stride):
        text = steps(name, [video(6), video(3, longest)])
        assert (f"'seg_stride: {stride}'" in text) if stride < 6 else ("seg_stride" not in text)

    @pytest.mark.parametrize(("shortest", "edit"), [(7, "6' 'seg_len: 7"), (6, "7' 'seg_len: 6")])
    def test_dcmd_gets_one_window_that_fits_each_test_video(self, shortest, edit):
        text = steps("DCMD", test=[video(90), video(2, shortest)])
        assert edit in text and text.count("same window") == 1


@pytest.mark.integration
class TestFiles:
    """Person 3 is at x = 10 + frame, lacks joint 2, and is missed in frame 4. The anomaly has frames 12 to 17."""

    LENGTHS = (("train/1_1", 30), ("train/abnormal/1_2", 30), ("test/2_9", 24), ("test/2_10", 36))

    @pytest.fixture(autouse=True)
    def project(self, tmp_path, monkeypatch):
        monkeypatch.chdir(tmp_path)
        for name, length in self.LENGTHS:
            self.add_video(name, length, np.delete(np.arange(length), 4))

    def add_video(self, name, length, frames):
        write_video(Path("videos") / f"{name}.mp4", length, seed=sum(name.encode()))
        keypoints = np.tile([10, 20.5, 0.9], (len(frames), 17, 1))
        keypoints[..., 0] += frames[:, None]
        keypoints[:, 2, 2] = 0
        people = make_people(frames, np.full(len(frames), 3), keypoints, np.ones(len(frames)))
        pose_format("tracked-person").write(people, Path("published") / f"{name}.json")
        if name.startswith("test"):
            (path := Path("videos/labels", f"{name}.npy")).parent.mkdir(parents=True, exist_ok=True)
            np.save(path, np.isin(np.arange(length), range(12, 18)).astype(int))

    def export(self, options, frames="native"):
        config = {"root": "videos", "store": "store", "work": "work", "features": {"frames": frames}}
        Path("config.yaml").write_text(json.dumps(config))
        assert main(["import", "poses", "published"]) == 0
        return main(["export", "poses", *options.split(), "--out", "out"])

    @pytest.mark.parametrize(("frames", "shown"), [("native", range(24)), ({"every": 2}, range(0, 24, 2))])
    def test_mocodad_counts_the_sampled_frames_from_one(self, frames, shown, capsys):
        assert self.export("--layout mocodad", frames) == 0
        rows = np.loadtxt("out/testing/trajectories/2-9/0003.csv", delimiter=",")
        expected = [[number, 10 + frame, 20.5] for number, frame in enumerate(shown, start=1) if frame != 4]
        assert rows.shape[1] == 35 and rows[:, :3].tolist() == expected and not rows[:, 5:7].any()
        assert np.load("out/testing/test_frame_mask/2_9.npy").tolist() == [12 <= frame < 18 for frame in shown]
        assert [path.name for path in Path("out/training/trajectories").iterdir()] == ["1-1"]
        out = capsys.readouterr().out
        assert "tracks of 1 video, without 1 abnormal video" in out
        assert ("count the sampled frames" in out) == (frames != "native")

    @pytest.mark.parametrize(("layout", "root"), [("mocodad", "out"), ("stgnf", "out/data/ShanghaiTech")])
    def test_the_scores_are_ordered_as_the_masks_sort_as_text(self, layout, root):
        assert self.export(f"--layout {layout}", {"every": 2}) == 0
        assert Path(root, "test.csv").read_text().split() == ["video,frames", "test/2_10,18", "test/2_9,12"]

    def test_mocodad_leaves_out_a_video_without_a_window(self, capsys):
        self.add_video("test/3_5", 20, np.arange(5))
        self.add_video("test/3_6", 20, np.arange(6))
        assert self.export("--layout mocodad") == 1
        out = capsys.readouterr().out
        assert "not exported\n  test/3_5: nobody is tracked for 6 frames" in out
        assert sorted(path.stem for path in Path("out").rglob("*.npy")) == ["2_10", "2_9", "3_6"]
        assert "3_5" not in Path("out/test.csv").read_text() + Path("out/clips.csv").read_text()

    @pytest.mark.parametrize("name", ["MoCoDAD", "DCMD-main"])
    def test_the_script_scores_such_a_video_like_frames_without_people(self, name):
        self.add_video("test/3_5", 20, np.arange(5))
        self.export("--layout mocodad", {"every": 2})
        done = run_with_arrays(f"out/run-{name}.sh", scores=np.arange(1, 31))
        assert "Note: It cannot read test/3_5, where no track is long enough" in done.stdout
        expected = {"test/2_10": np.arange(1, 19), "test/2_9": np.arange(19, 31), "test/3_5": np.zeros(10)}
        np.testing.assert_equal(dict(np.load(f"out/{name}.npz")), expected)

    def test_a_video_whose_poses_are_missing_gets_no_scores(self, capsys):
        self.add_video("test/3_5", 20, np.arange(9))
        Path("published/test/3_5.json").write_text("{")
        Path("config.yaml").write_text("{root: videos}")
        main(["import", "poses", "published"])
        assert main(["export", "poses", "--layout", "mocodad", "--out", "out"]) == 1
        assert "It cannot score test/3_5, whose poses are missing" in capsys.readouterr().out
        run_with_arrays("out/run-MoCoDAD.sh", scores=np.arange(60))
        assert list(np.load("out/MoCoDAD.npz")) == ["test/2_10", "test/2_9"]

    def test_poses_without_a_score_get_one_line_for_all_videos(self, capsys):
        for file in Path("published").rglob("*.json"):
            people = pose_format("tracked-person").load(file).people
            pose_format("trajectories").write(people, file.with_suffix(""))
            file.unlink()
        assert self.export("--layout stgnf") == 0
        assert capsys.readouterr().out.count("pose score") == 1

    def test_stgnfs_script_lists_only_the_normal_training_videos(self):
        assert self.export("--layout stgnf") == 0
        condition = replacements(Path("out/run-STG-NF.sh").read_text())["fn.endswith('tracked_person.json')"]
        files = sorted(path.name for path in Path("out").rglob("*.json"))
        assert len(files) == 4
        assert [fn.split("_a")[0] for fn in files if eval(condition, {"fn": fn})] == ["1_1", "2_10", "2_9"]

    @pytest.mark.parametrize(("layout", "root"), [("mocodad", "out"), ("stgnf", "out/data/ShanghaiTech")])
    def test_test_videos_with_equal_numbers_get_other_names(self, layout, root):
        self.add_video("test/2_009", 20, np.arange(20))
        assert self.export(f"--layout {layout}") == 0
        masks = {tuple(map(int, path.stem.split("_"))): len(np.load(path)) for path in Path(root).rglob("*.npy")}
        assert sorted(masks.values()) == [20, 24, 36]

    def test_all_folders_with_other_files_are_named_at_once(self, capsys):
        assert self.export("--layout mocodad") == 0
        for folder in ("training/trajectories", "testing/test_frame_mask"):
            Path("out", folder, "other").touch()
        assert self.export("--layout mocodad --replace") == 2
        assert "move out/training/trajectories and out/testing/test_frame_mask away" in capsys.readouterr().err

    def test_mocodad_replaces_its_own_files_but_rejects_others(self, capsys):
        assert self.export("--layout mocodad") == self.export("--layout mocodad --replace", {"every": 2}) == 0
        Path("out/testing/trajectories/2-9/0004.csv").touch()
        assert self.export("--layout mocodad --replace") == 2
        assert "contains 2-9/0004.csv, which MoCoDAD would also read" in capsys.readouterr().err

    @pytest.mark.parametrize(("frames", "notes"), [("native", 0), ({"max_side": 32}, 0), ({"every": 2}, 1)])
    def test_a_format_says_once_that_sampled_tracks_have_gaps(self, frames, notes, capsys):
        assert self.export("videos/test --format trajectories", frames) == 0
        assert capsys.readouterr().out.count("the tracks have gaps; use --layout stgnf or mocodad") == notes
