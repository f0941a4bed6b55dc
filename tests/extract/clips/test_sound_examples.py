"""The examples for sound: a beep is found at its true time, and released VGGish files join their I3D files."""

import re
import subprocess
import sys
from fractions import Fraction
from pathlib import Path

import av
import numpy as np
import pytest

from examples.extending.sound import RATE, cut_windows, read_sound
from examples.join_sound import join_folders
from features import registry
from features.errors import SourceError
from features.pipeline.state.receipts import read_receipts
from features.store.library import Library
from tests.datasets.weak_layouts import lines
from tests.support.lab import Lab, write_video
from tests.support.plugin_backends import install
from tests.support.runs_output import table

FPS = 25
SOURCE_RATE = 48_000
BLOCK = 960  # samples
BEEP = 2.7, 2.9  # in seconds from the first frame
# Name -> the time of the first frame on the file's clock, and the stretches of sound, from that frame.
TRACKS = {
    "aligned": (0, [(0, 4)]),
    "late": (0, [(2, 4)]),
    "slightly late": (0, [(0.06, 4)]),
    "early": (2, [(-2, 4)]),
    "gap": (0, [(0, 1), (2.4, 4)]),
    "short gaps": (0, [(0, 1), (1.04, 2), (2.04, 4)]),
    "all late, and ends early": (3, [(0.5, 3)]),
}


def write_with_sound(path, first_frame, stretches, beep=BEEP, codec="pcm_s16le", seed=0):
    """Write 100 frames, and a stereo track that is silent but for a beep."""
    path.parent.mkdir(parents=True, exist_ok=True)
    image = np.random.default_rng(seed).integers(255, size=(32, 48, 3), dtype=np.uint8)
    with av.open(path, "w") as container:
        video = container.add_stream("libx264", rate=FPS, width=48, height=32)
        audio = container.add_stream(codec, rate=SOURCE_RATE, layout="stereo")
        for number in range(100):
            frame = av.VideoFrame.from_ndarray(image, format="rgb24")
            frame.pts, frame.time_base = first_frame * FPS + number, Fraction(1, FPS)
            container.mux(video.encode(frame))
        for start, stop in stretches:
            for first in range(round(start * SOURCE_RATE), round(stop * SOURCE_RATE), BLOCK):
                times = (first + np.arange(BLOCK)) / SOURCE_RATE
                wave = 30_000 * np.sin(2000 * np.pi * times) * (times >= beep[0]) * (times < beep[1])
                frame = av.AudioFrame.from_ndarray(wave.repeat(2)[None].astype(np.int16), "s16", "stereo")
                frame.sample_rate, frame.time_base = SOURCE_RATE, Fraction(1, SOURCE_RATE)
                frame.pts = first_frame * SOURCE_RATE + first
                container.mux(audio.encode(frame))
        container.mux([*video.encode(), *audio.encode()])
    return path


@pytest.mark.parametrize(("suffix", "codec"), [("mkv", "pcm_s16le"), ("mp4", "aac"), ("ts", "mp2")])
@pytest.mark.parametrize("track", TRACKS)
def test_a_beep_is_at_its_time_from_the_first_frame(tmp_path, track, suffix, codec):
    path = write_with_sound(tmp_path / f"a.{suffix}", *TRACKS[track], codec=codec)
    sound = np.concatenate(list(read_sound(path)))
    loud = np.flatnonzero(np.abs(sound) > 0.3) / RATE
    assert (loud[0], loud[-1]) == pytest.approx(BEEP, abs=0.025)  # an encoder's own frames last up to 24 ms
    assert np.percentile(np.abs(sound[round(2.75 * RATE) : round(2.85 * RATE)]), 95) == pytest.approx(0.9, abs=0.07)


@pytest.mark.parametrize("block", [1, 4, 50])
def test_windows_do_not_depend_on_the_blocks(block):
    sound = np.arange(1, 31, dtype=np.float32)
    ends = [2, 3, 3, 17, 32, 60]
    blocks = iter(np.split(sound, range(block, len(sound), block)))
    padded = np.pad(sound, (5, 30))
    assert [list(each) for each in cut_windows(blocks, ends, 5)] == [list(padded[end : end + 5]) for end in ends]


def test_a_source_without_sound_is_explained(tmp_path):
    write_video(tmp_path / "mute.mp4")
    for path, message in ((tmp_path / "mute.mp4", "has no audio track; exclude"), (tmp_path, "folder of images")):
        with pytest.raises(SourceError, match=message):
            list(read_sound(path))


@pytest.fixture
def sound_lab(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    entries = {"features.clips": {"sound": "examples.extending.sound:SoundRecipe"}}
    monkeypatch.syspath_prepend(install(tmp_path / "installed", entries))
    registry._plugin_entries.cache_clear()
    yield Lab(tmp_path)
    registry._plugin_entries.cache_clear()


@pytest.mark.integration
@pytest.mark.parametrize(
    ("frames", "count", "heard", "at_edge"), [({}, 6, [4, 5], [3, 4]), ({"every": 2}, 3, [2], [1])]
)
def test_the_clips_that_hear_the_beep_and_a_mute_video_fails_alone(sound_lab, frames, count, heard, at_edge):
    # The clips 3, 4 and 5 end at 2.56, 3.2 and 3.84 s. With every other frame, 1 and 2 end at 2.56 and 3.84 s.
    for number, track in enumerate(TRACKS.values()):
        write_with_sound(sound_lab.videos / f"{number}.mkv", *track, beep=(2.9, 2.98))
    write_with_sound(sound_lab.videos / "edge.mkv", *TRACKS["late"], beep=(2.53, 2.55))  # during the frame 63
    write_video(sound_lab.videos / "mute.mp4", frames=40)
    plan = sound_lab.run(features={"frames": frames, "clips": "sound"}, models=[], report="table")

    failed = {video: why for receipt in read_receipts(plan.folder) for video, why in receipt.failed.items()}
    assert list(failed) == ["mute"] and "has no audio track" in failed["mute"]
    library = Library("store")
    expected = dict.fromkeys(map(str, range(len(TRACKS))), heard)
    for video, loud in (expected | {"edge": at_edge}).items():
        with library.read("videos", video, "clips") as clips:
            rows = clips["features"][:]
        assert rows.shape == (count, 1, 32)
        assert np.flatnonzero(rows.max((1, 2)) > -7).tolist() == loud


@pytest.mark.integration
def test_sound_is_a_variant_for_arnet_and_fusion(sound_lab, capsys):
    for seed, folder in enumerate(["train/normal", "train/abnormal", "test/normal", "test/abnormal"] * 2):
        abnormal = folder.endswith("abnormal")
        write_with_sound(
            sound_lab.videos / folder / f"{seed}.mkv", *TRACKS["late"], BEEP if abnormal else (0, 0), seed=seed
        )
        if folder == "test/abnormal":
            lines(
                sound_lab.videos / "labels" / folder / f"{seed}.txt", *(str(int(frame >= 64)) for frame in range(100))
            )
    Path("idea.py").write_text("def embed(clips):\n    return clips.mean((1, 2, 3))\n")
    models = [{"name": "arnet", "epochs": 30}, {"name": "fusion", "of": {"arnet": 0.01, "arnet-sound": 1}}]
    sound_lab.run(features={"clips": ["idea.py:embed", "sound"]}, models=models, report="table")
    aucs = {model: float(row["micro_auc"]) for model, row in table(capsys).items() if row["role"] == "model"}
    assert aucs["arnet-sound"] == 1 and max(value for model, value in aucs.items() if "fusion" in model) == 1


NAMES = {"RGB": ["a__#1_label_A", "b_label_G-0-0"], "RGBTest": ["c_label_A", "d.1__#2_label_B1-0-0"]}


@pytest.fixture
def released(tmp_path, monkeypatch):
    """XD-Violence's folders, with two crops. The second video of each split has one clip more than its sound."""
    monkeypatch.chdir(tmp_path)
    random = np.random.default_rng(0)
    for (folder, names), split in zip(NAMES.items(), ("train", "test"), strict=True):
        for path in (f"i3d/{folder}", f"i3d/{folder.replace('RGB', 'Flow')}", f"vggish/{split}"):
            Path(path).mkdir(parents=True)
        for extra, name in enumerate(names):
            np.save(f"vggish/{split}/{name}__vggish.npy", random.random((4, 3), np.float32))
            np.save(f"i3d/{folder.replace('RGB', 'Flow')}/{name}__0.npy", np.zeros((4, 5), np.float32))
            for crop in range(2):
                np.save(f"i3d/{folder}/{name}__{crop}.npy", random.random((4 + extra, 5), np.float32))


@pytest.mark.integration
@pytest.mark.usefixtures("released")
def test_joined_files_are_imported_as_the_manual_says(project, tmp_path):
    command = [sys.executable, project / "examples/join_sound.py", "i3d", "vggish", "joined"]
    assert subprocess.run(command, capture_output=True, text=True).stdout == "8 files written to joined\n"
    lines(tmp_path / "rgb.list", *NAMES["RGB"])
    lines(tmp_path / "rgb_test.list", *NAMES["RGBTest"])
    lines(tmp_path / "annotations.txt", f"{NAMES['RGBTest'][1]} 16 40")
    clips = {"backend": "import", "provenance": "I3D and VGGish", "tail": "drop-last"}
    dataset = {"name": "xd_violence", "clips": "joined"}
    Lab(tmp_path).run(dataset=dataset, root=tmp_path, features={"clips": clips}, models=[], report="table")

    for (folder, names), split in zip(NAMES.items(), ("train", "test"), strict=True):
        for name in names:
            with Library("store").read("xd_violence", f"{split}/{name}", "clips") as stored:
                rows = stored["features"][:]
            assert rows.shape == (4, 2, 8)
            for crop in range(2):
                assert (rows[:, crop, :5] == np.load(f"i3d/{folder}/{name}__{crop}.npy")[:4]).all()
                assert (rows[:, crop, 5:] == np.load(f"vggish/{split}/{name}__vggish.npy")).all()


@pytest.mark.usefixtures("released")
@pytest.mark.parametrize(
    ("change", "message"),
    [
        (lambda path: np.save(path, np.zeros((5, 3))), "has 4 clips, but .* has 5"),
        (lambda path: np.save(path, np.zeros((2, 3))), "has 4 clips, but .* has 2"),
        (lambda path: np.save(path, np.zeros(4)), re.escape("has the shape (4,)")),
        (lambda path: path.write_bytes(path.read_bytes()[:-4]), "is not a complete .npy file"),
        (lambda path: path.write_bytes(b""), "is not a complete .npy file"),
        (lambda path: np.save(path.parents[1] / path.name, np.zeros((4, 3))), "have the same name"),
        (Path.unlink, "vggish has no c_label_A__vggish.npy"),
    ],
)
def test_nothing_is_written_if_a_file_does_not_match(change, message):
    change(Path("vggish/test/c_label_A__vggish.npy"))
    with pytest.raises(ValueError, match=message):
        join_folders(Path("i3d"), Path("vggish"), Path("joined"))
    assert not Path("joined").exists()


@pytest.mark.usefixtures("released")
@pytest.mark.parametrize(
    ("i3d", "out", "message"), [("i3d/RGB", "joined", "has no .npy files in RGB"), ("i3d", "i3d/RGB", "overwritten")]
)
def test_wrong_folders_are_rejected(i3d, out, message):
    with pytest.raises(ValueError, match=message):
        join_folders(Path(i3d), Path("vggish"), Path(out))
