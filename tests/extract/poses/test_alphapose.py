"""The AlphaPose backend, run against a mock with the same options, results and failure modes."""

import json
import os
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import cv2
import numpy as np
import pytest

from features.errors import ConfigError, SourceError, Transient, WeightsError
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.extract.poses import alphapose
from features.extract.poses.alphapose import CFG, CHECKPOINT, TRACKER_CONFIG, AlphaPose, AlphaPoseRecipe
from features.extract.poses.table import COLUMNS, JOINTS
from features.extract.pretrained.weights import allow_missing_weights
from features.recipe import Context
from tests.extract.boxes.boxes_conformance import ArrayVideo
from tests.extract.poses.alphapose_inputs import checkout as checkout
from tests.extract.poses.alphapose_inputs import folder_video, with_path
from tests.extract.poses.poses_conformance import PosesAccuracyConformance, spot_position, spots

pytestmark = pytest.mark.integration


def recipe(checkout: Path, /, **parameters):
    context = Context("plaza", (checkout.parent,), {"frames": FramesRecipe()})
    return AlphaPoseRecipe.configured({"checkout": "Alpha Pose", "python": sys.executable, **parameters}, context)


def backend(checkout: Path, mode: str = "well", **parameters) -> AlphaPose:
    (checkout / CFG).write_text(f"{mode}\n")
    return recipe(checkout, **parameters).load(Machine())


class TestAlphaPose(PosesAccuracyConformance):
    @pytest.fixture(autouse=True)
    def _checkout(self, checkout, tmp_path):
        self.checkout, self.folder = checkout, tmp_path / "a video"

    def backend(self, machine):
        return recipe(self.checkout).load(machine)

    def video(self, pixels):
        return folder_video(self.folder, pixels)


def poses(estimator: AlphaPose, video: ArrayVideo) -> list[np.ndarray]:
    return [rows for rows, _ in estimator.poses(video)]


class TestFrames:
    def test_images_are_read_in_natural_order_from_any_start_number(self, checkout, tmp_path):
        video = folder_video(tmp_path / "images", spots(12), first=5)
        for number, rows in enumerate(poses(backend(checkout), video)):
            np.testing.assert_allclose(rows[0, JOINTS][:2], spot_position(number), atol=1)

    def test_video_file_is_passed_to_alphapose_directly(self, checkout, tmp_path):
        path = tmp_path / "a film.avi"
        writer = cv2.VideoWriter(str(path), cv2.VideoWriter_fourcc(*"MJPG"), 25, (128, 96))
        for frame in spots():
            writer.write(frame[..., ::-1].copy())
        writer.release()
        tables = poses(backend(checkout), with_path(ArrayVideo(spots()), path))
        assert [len(rows) for rows in tables] == [1] * 7
        np.testing.assert_allclose(tables[6][0, JOINTS][:2], spot_position(6), atol=2)
        assert json.loads((checkout / "seen.json").read_text())["video"] == str(path)

    def test_a_header_that_states_one_frame_too_many_does_not_hang(self, checkout, tmp_path):
        path = tmp_path / "cut.avi"
        writer = cv2.VideoWriter(str(path), cv2.VideoWriter_fourcc(*"MJPG"), 25, (128, 96))
        for frame in spots(8):
            writer.write(frame)
        writer.release()
        without_index = path.read_bytes().rpartition(b"idx1")[0]
        path.write_bytes(without_index.rpartition(b"00dc")[0])
        tables = poses(backend(checkout, timeout=60), with_path(ArrayVideo(spots(7)), path))
        np.testing.assert_allclose(tables[6][0, JOINTS][:2], spot_position(6), atol=2)
        assert json.loads((checkout / "seen.json").read_text())["indir"]

    def test_a_header_that_states_too_few_frames_loses_none(self, checkout, tmp_path):
        path = tmp_path / "long.avi"
        writer = cv2.VideoWriter(str(path), cv2.VideoWriter_fourcc(*"MJPG"), 25, (128, 96))
        for frame in spots(7):
            writer.write(frame)
        writer.release()
        content = bytearray(path.read_bytes())
        content[content.index(b"strh") + 40] = 3  # the stream's length
        path.write_bytes(content)
        assert cv2.VideoCapture(str(path)).get(cv2.CAP_PROP_FRAME_COUNT) == 3
        assert [len(rows) for rows in poses(backend(checkout), with_path(ArrayVideo(spots(7)), path))] == [1] * 7

    def test_poses_follow_frame_sampling_and_scaling(self, checkout, tmp_path):
        """Every second frame, at half the width and a quarter of the height."""
        native = poses(backend(checkout), folder_video(tmp_path / "images", spots(7)))
        video = with_path(ArrayVideo(np.zeros((4, 48, 64, 3), np.uint8), source_scale=2), tmp_path / "images")
        video.numbers = np.array([0, 2, 4, 6])
        video.index = video.index.__class__(**{**vars(video.index), "frames": 7})
        video.height = 24
        scale = [0.5, 0.25, 0.5, 0.25, 1, 1, *[0.5, 0.25, 1] * 17]
        for number, rows in zip((0, 2, 4, 6), poses(backend(checkout), video), strict=True):
            np.testing.assert_allclose(rows[0, JOINTS][:2], np.array(spot_position(number)) / (2, 4), atol=1)
            np.testing.assert_allclose(rows[0, 2:4] - rows[0, :2], [10, 10])
            np.testing.assert_allclose(rows, native[number] * scale)

    def test_frames_without_persons_are_empty(self, checkout, tmp_path):
        pixels = spots(4)
        pixels[1:3] = 0
        tables = poses(backend(checkout), folder_video(tmp_path / "images", pixels))
        assert [rows.shape for rows in tables] == [(1, 57), (0, 57), (0, 57), (1, 57)]


def test_scores_and_track_ids_come_from_alphapose(checkout, tmp_path):
    estimator = backend(checkout)
    ((rows, ids),) = estimator.poses(folder_video(tmp_path / "images", spots(1)))
    assert rows[0, COLUMNS.index("score")] == 2.5 and np.isnan(rows[0, COLUMNS.index("box_score")])
    np.testing.assert_allclose(rows[0, JOINTS][2::3], 0.9 - np.arange(17) / 100)
    assert estimator.recipe.identified and ids.tolist() == [7]


def test_no_ids_without_tracking(checkout, tmp_path):
    estimator = backend(checkout, track=False)
    ((_, ids),) = estimator.poses(folder_video(tmp_path / "images", spots(1)))
    assert ids is None and not estimator.recipe.identified
    assert "--pose_track" not in json.loads((checkout / "seen.json").read_text())["argv"]


@pytest.mark.parametrize(("device", "gpus"), [("cpu", "-1"), ("cuda:1", "1")])
def test_the_program_runs_on_the_jobs_device(checkout, tmp_path, monkeypatch, device, gpus):
    monkeypatch.setattr(alphapose, "has_gpu", lambda python: True)
    program = recipe(checkout, detector="yolox-x").load(Machine(device))
    list(program.poses(folder_video(tmp_path / "v", spots(1))))
    arguments = json.loads((checkout / "seen.json").read_text())
    assert (arguments["gpus"], arguments["detector"], arguments["sp"]) == (gpus, "yolox-x", True)
    assert (arguments["cfg"], arguments["checkpoint"]) == (str(checkout / CFG), str(checkout / CHECKPOINT))


def test_concurrent_videos_take_turns(checkout, tmp_path):
    estimator, video = backend(checkout, "small gpu"), folder_video(tmp_path / "images", spots(2))
    with ThreadPoolExecutor(2) as pool:
        assert [len(tables) for tables in pool.map(poses, [estimator] * 2, [video] * 2)] == [2, 2]


def test_unusable_gpu_is_rejected_before_starting(checkout):
    recipe(checkout, python="true").load(Machine("cuda:0"))
    with pytest.raises(ConfigError, match="device cuda:0: torch in AlphaPose's environment finds no GPU; install"):
        recipe(checkout, python="false").load(Machine("cuda:0"))


class TestFailures:
    """A failure affects only its video, and is reported in one line with the end of the program's output."""

    @pytest.mark.parametrize(
        ("mode", "message"),
        [
            ("crash", r"demo_inference.py (exited with status 1|failed): .*\| RuntimeError: CUDA out of memory$"),
            ("give up", r"demo_inference.py failed: .*\| KeyError\('conv'\)$"),
            ("give up and hang", r"demo_inference.py failed: .*\| KeyError\('conv'\)$"),
            ("no file", "reported success but wrote no alphapose-results.json"),
            ("cut off", "alphapose-results.json"),
            ("one more", r"found a person in frame 2, but the video has 2 frames \(from 0\)"),
            ("untracked", "untracked poses although tracking is enabled"),
        ],
    )
    def test_failure_is_reported_in_one_line(self, checkout, tmp_path, mode, message):
        with pytest.raises(SourceError, match=message) as raised:
            poses(backend(checkout, mode), folder_video(tmp_path / "images", spots(2)))
        assert "\n" not in str(raised.value)
        assert isinstance(raised.value, Transient) == (mode != "one more"), "only the video's faults are stored"

    @pytest.mark.parametrize(
        ("mode", "error"),
        [
            ("dead thread", "RuntimeError: CUDA out of memory"),
            ("dead writer", "MemoryError"),
            ("dead main thread", "EOFError: Ran out of input"),
        ],
    )
    def test_a_dead_thread_ends_the_video_with_its_traceback(self, checkout, tmp_path, caplog, mode, error):
        caplog.set_level("INFO", "features")
        video = folder_video(tmp_path / "images", spots(1).repeat(80, axis=0))  # enough to fill the queues
        with pytest.raises(Transient, match=rf"failed: File .*, line \d+, .* \| {error}$"):
            poses(backend(checkout, mode, timeout=60), video)
        assert "Traceback (most recent call last)" in caplog.text
        assert json.loads((checkout / "seen.json").read_text())["qsize"] == 4

    def test_an_ignored_exception_is_no_failure(self, checkout, tmp_path):
        assert len(poses(backend(checkout, "ignored exception"), folder_video(tmp_path / "images", spots(2)))) == 2

    def test_stale_results_are_never_read(self, checkout, tmp_path):
        estimator, video = backend(checkout, "once"), folder_video(tmp_path / "images", spots(2))
        assert len(poses(estimator, video)) == 2
        with pytest.raises(SourceError, match="wrote no alphapose-results"):
            poses(estimator, video)

    def test_timeout_kills_the_program_and_its_children(self, checkout, tmp_path, monkeypatch):
        monkeypatch.setattr(time, "monotonic", lambda: 3.0 if hanging_pids(checkout) else 0.0)
        with pytest.raises(Transient, match="did not finish within 2 s and was killed; increase its 'timeout'"):
            poses(backend(checkout, "hang", timeout=2), folder_video(tmp_path / "images", spots(1)))
        assert len(hanging_pids(checkout)) == 2 and all(map(has_exited, hanging_pids(checkout)))

    def test_temporary_files_are_removed(self, checkout, tmp_path, monkeypatch):
        monkeypatch.setattr("tempfile.tempdir", str(tmp_path / "tmp"))
        (tmp_path / "tmp").mkdir()
        for mode in ("well", "crash"):
            try:
                poses(backend(checkout, mode), folder_video(tmp_path / "images", spots(1)))
            except SourceError:
                assert mode == "crash"
            assert list((tmp_path / "tmp").iterdir()) == []

    def test_program_exits_when_the_job_is_killed(self, checkout, tmp_path):
        """A killed job cannot clean up, but the program must still exit."""
        (checkout / CFG).write_text("hang\n")
        folder_video(tmp_path / "images", spots(1))
        code = "from tests.extract.poses.test_alphapose import hang; hang()"
        env = {**os.environ, "TMPDIR": str(tmp_path)}
        job = subprocess.Popen([sys.executable, "-c", code, str(checkout), str(tmp_path / "images")], env=env)
        while not hanging_pids(checkout):
            assert job.poll() is None
            time.sleep(0.05)
        job.send_signal(signal.SIGKILL)
        job.wait()
        program, child = hanging_pids(checkout)
        while not has_exited(program):
            time.sleep(0.05)
        assert not (checkout / "done").exists(), "it went on after its ten minutes"
        os.kill(child, signal.SIGKILL)

    def test_video_without_frames_is_rejected(self, checkout, tmp_path):
        video = folder_video(tmp_path / "images", spots(1))
        video.index = video.index.__class__(**{**vars(video.index), "reader": "none"})
        with pytest.raises(SourceError, match="published without frames; use poses: import"):
            poses(backend(checkout), video)


def hang() -> None:
    """Run a hanging job in a subprocess; `checkout` and `images` come from the command line."""
    checkout, images = map(Path, sys.argv[1:])
    list(recipe(checkout).load(Machine()).poses(with_path(ArrayVideo(spots(1)), images)))


def hanging_pids(checkout: Path) -> list[int]:
    """Return the PIDs of the hanging program and its child, or an empty list until both are running."""
    return [int(pid) for pid in (checkout / "pids").read_text().split()] if (checkout / "pids").exists() else []


def has_exited(pid: int) -> bool:
    """Return whether a process has exited, even if it has not been reaped."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0] == "Z"
    except FileNotFoundError:
        return True


OSNET = "trackers/weights/osnet_ain.pth"


def write_tracker_files(checkout: Path) -> Path:
    """Write AlphaPose's tracker config and the weights file it refers to; return the path of the weights."""
    (checkout / OSNET).parent.mkdir(parents=True)
    (checkout / OSNET).write_text("numbers")
    lines = ['cfg.arch = "osnet_ain" # "osnet" or "res50-fc512"', f'cfg.loadmodel = "{OSNET}"', '# or "other.pth"']
    (checkout / TRACKER_CONFIG).write_text("\n".join(lines))
    return checkout / OSNET


class TestRecipe:
    def test_digest_does_not_depend_on_paths(self, checkout, tmp_path):
        one = recipe(checkout)
        assert one.digest == recipe(checkout, checkout=str(checkout), timeout=9).digest
        assert str(tmp_path) not in json.dumps(one.content()) and sys.executable not in json.dumps(one.content())

    @pytest.mark.parametrize("name", [CFG, CHECKPOINT, "detector/yolo_cfg.py"])
    def test_digest_depends_on_weights_and_config_files(self, checkout, name):
        before = recipe(checkout).digest
        (checkout / name).write_text("something else")
        assert recipe(checkout).digest != before

    def test_digest_includes_tracker_files_only_when_tracking(self, checkout):
        weights = write_tracker_files(checkout)
        digests = {track: recipe(checkout, track=track).digest for track in (True, False)}
        assert [file.name for file in recipe(checkout).own] == ["detector/yolo_cfg.py", TRACKER_CONFIG, OSNET]
        weights.write_text("others")
        assert recipe(checkout, track=True).digest != digests[True]
        assert recipe(checkout, track=False).digest == digests[False]

    def test_missing_tracker_weights_are_reported(self, checkout):
        write_tracker_files(checkout).unlink()
        with pytest.raises(WeightsError, match=r"weights 'trackers/weights/osnet_ain.pth' not found in .*Alpha Pose"):
            recipe(checkout)
        assert recipe(checkout, track=False).own

    @pytest.mark.parametrize(
        ("detector", "weights"), [("yolox-x", "detector/yolox/data/yolox_x.pth"), ("yolo", "elsewhere/v3.weights")]
    )
    def test_missing_detector_weights_are_reported_and_planned(self, checkout, detector, weights):
        (checkout / "detector/yolox_cfg.py").touch()
        (checkout / "detector/yolo_cfg.py").write_text("cfg.WEIGHTS = 'elsewhere/v3.weights'")
        with pytest.raises(WeightsError, match=f"'{weights}' not found"):
            recipe(checkout, detector=detector)
        with allow_missing_weights():
            assert recipe(checkout, detector=detector).own[-1].name == str(checkout / weights)
        (checkout / weights).parent.mkdir(parents=True)
        (checkout / weights).write_text("numbers")
        assert all(file.path for file in recipe(checkout, detector=detector).own)

    @pytest.mark.parametrize("change", [{"track": False}, {"detector": "yolox-x"}])
    def test_digest_depends_on_options(self, checkout, change):
        assert recipe(checkout).digest != recipe(checkout, **change).digest

    def test_defaults_match_the_precomputed_poses(self, checkout):
        default = recipe(checkout)
        assert (default.cfg.name, default.checkpoint.name, default.detector, default.track) == (
            CFG,
            CHECKPOINT,
            "yolo",
            True,
        )

    @pytest.mark.parametrize(
        ("parameters", "error", "message"),
        [
            (
                {"checkout": "nowhere"},
                ConfigError,
                r"cannot find AlphaPose \(scripts/demo_inference.py\) at .*nowhere; set",
            ),
            ({"python": "no-such-python"}, ConfigError, "cannot find interpreter 'no-such-python'"),
            ({"timeout": 0}, ConfigError, "timeout is 0, expected a positive number of seconds"),
            ({"detector": "rcnn"}, ConfigError, "detector: .* found 'rcnn'"),
            ({"detectr": "yolo"}, ConfigError, r"no parameter 'detectr' \(did you mean 'detector'\?\)"),
            ({"cfg": None}, ConfigError, "'weights' is None, expected a file name"),
            ({"checkpoint": "fast.pth"}, WeightsError, "weights 'fast.pth' not found in .*Alpha Pose"),
        ],
    )
    def test_invalid_options_are_rejected_before_running(self, checkout, parameters, error, message):
        with pytest.raises(error, match=message):
            recipe(checkout, **parameters)
