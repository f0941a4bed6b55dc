"""Matching precomputed clip files to videos by name: one file per video, per crop, or for all videos."""

from pathlib import Path

import h5py
import numpy as np
import pytest

from features.datasets.base import Video, files_of, numbered_files
from features.datasets.precomputed.matching import attach_precomputed
from features.errors import ConfigError, SourceError
from features.pipeline.state.dataset.sources import NO_FILE_DIGEST, file_digests, keep_roles, lookup_videos
from features.video.scan import ScanCache


def video(name: str) -> Video:
    return Video(name, Path(f"/videos/{name}.mp4"), "test")


def touch(folder: Path, *names: str) -> list[Path]:
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(name.encode())
    return [folder / name for name in names]


def matched_files(folder: Path, *names: str) -> list[list[Path]]:
    return [
        files_of(one.files, "clips") for one in attach_precomputed([video(name) for name in names], {"clips": folder})
    ]


@pytest.mark.parametrize(
    "name", ["01_001.npy", "01_001_i3d.npy", "deep/01_001_C.txt", "01_001.txt", "01_001/feature.npy"]
)
def test_file_is_matched_by_video_name(name: str, tmp_path: Path) -> None:
    paths = touch(tmp_path, name)
    touch(tmp_path, "01_002.npy")
    assert matched_files(tmp_path, "test/01_001") == [paths]


@pytest.mark.parametrize("names", [
    ["v__0.npy", "v__1.npy", "v__2.npy"],
    ["v_0.npy", "v_1.npy"],
    ["v.npy", "v__1.npy", "v__2.npy"],
    ["v_0_i3d.npy", "v_1_i3d.npy"],
])  # fmt: skip
def test_all_crops_of_a_video_are_one_input(names: list[str], tmp_path: Path) -> None:
    paths = touch(tmp_path, *names)
    touch(tmp_path, "w__0.npy", "vv__0.npy")
    assert matched_files(tmp_path, "v") == [paths]


def test_file_named_after_a_video_is_not_a_crop_of_another(tmp_path: Path) -> None:
    touch(tmp_path, "01.npy", "01_1.npy")
    assert matched_files(tmp_path, "01", "01_1") == [[tmp_path / "01.npy"], [tmp_path / "01_1.npy"]]
    assert matched_files(tmp_path, "01") == [[tmp_path / "01.npy", tmp_path / "01_1.npy"]]


def test_vadclip_list_disambiguates_duplicate_names(tmp_path: Path) -> None:
    names = [f"{folder}/Normal_003_x264__{crop}.npy" for folder in ("Event", "Testing") for crop in range(3)]
    paths = touch(tmp_path, *names)
    with pytest.raises(ConfigError, match=r"may be Event/Normal_003_x264__0\.npy and Testing/"):
        matched_files(tmp_path, "Normal_003_x264")
    (tmp_path / "test.csv").write_text("path,label\n/home/me/Clips/Testing/Normal_003_x264__2.npy,Normal\n")
    assert matched_files(tmp_path, "Normal_003_x264") == [paths[3:]]


def test_two_first_crops_are_rejected(tmp_path: Path) -> None:
    touch(tmp_path, "v.npy", "v__0.npy")
    with pytest.raises(ConfigError, match=r"clips of v may be v\.npy and v__0\.npy"):
        matched_files(tmp_path, "v")


def test_same_crop_in_two_folders_is_rejected(tmp_path: Path) -> None:
    touch(tmp_path, "a/v__0.npy", "a/v__1.npy", "b/v__1.npy")
    with pytest.raises(ConfigError, match=r"clips of v may be a/v__1\.npy and b/v__1\.npy"):
        matched_files(tmp_path, "v")


def test_multiple_modalities_require_selecting_one(tmp_path: Path) -> None:
    touch(tmp_path, "rgb/v/feature.npy", "flow/v/feature.npy")
    with pytest.raises(ConfigError, match=r"may be flow/v/feature\.npy and rgb/v/feature\.npy"):
        matched_files(tmp_path, "v")
    assert matched_files(tmp_path / "rgb", "v") == [[tmp_path / "rgb/v/feature.npy"]]


class TestOneFileForAll:
    @pytest.fixture
    def path(self, tmp_path: Path) -> Path:
        path = tmp_path / "clips" / "all.h5"
        path.parent.mkdir()
        with h5py.File(path, "w") as file:
            for name in ("01_001.npy", "01_002.npy"):
                file[name] = np.zeros((3, 4), "f4")
        return path

    def test_each_video_in_it_has_that_file(self, path: Path) -> None:
        assert matched_files(path.parent, "01_001", "01_002", "01_003") == [[path], [path], []]

    def test_the_file_itself_may_be_named(self, path: Path) -> None:
        assert matched_files(path, "01_001") == [[path]]

    def test_single_video_file_cannot_be_named(self, path: Path) -> None:
        with pytest.raises(ConfigError, match="the folder of clips, does not exist"):
            matched_files(touch(path.parent, "one.npy")[0], "01_001")

    def test_damaged_file_is_reported(self, path: Path) -> None:
        path.write_bytes(b"nothing")
        with pytest.raises(SourceError, match=r"all\.h5 is not a valid HDF5 file"):
            matched_files(path.parent, "01_001")


class TestDigests:
    def sources(self, folder: Path, paths: list[Path]) -> str:
        (folder / "v.mp4").write_bytes(b"video")
        scans = ScanCache(folder / "scans")
        for path in paths:
            scans.make_digest(path)
        listed = [Video("v", folder / "v.mp4", "test", numbered_files("clips", paths))]
        digest = lookup_videos(scans, listed, ["clips"]).files["clips"][0]
        assert file_digests(scans, listed[0], ["clips"]) == {"clips": digest}
        return digest

    def test_every_crop_enters_the_key(self, tmp_path: Path) -> None:
        paths = touch(tmp_path, "v__0.npy", "v__1.npy")
        both = self.sources(tmp_path, paths)
        assert len({both, self.sources(tmp_path, paths[:1]), self.sources(tmp_path, paths[::-1]), NO_FILE_DIGEST}) == 4
        paths[1].write_bytes(b"changed")
        assert self.sources(tmp_path, paths) != both

    def test_single_file_uses_its_own_digest(self, tmp_path: Path) -> None:
        (path,) = touch(tmp_path, "v.npy")
        assert self.sources(tmp_path, [path]) == ScanCache(tmp_path / "scans").digest(path)

    def test_unscanned_crop_leaves_digest_unknown(self, tmp_path: Path) -> None:
        (tmp_path / "v.mp4").write_bytes(b"video")
        paths = touch(tmp_path, "v__0.npy", "v__1.npy")
        scans = ScanCache(tmp_path / "scans")
        scans.make_digest(paths[0])
        listed = [Video("v", tmp_path / "v.mp4", "test", numbered_files("clips", paths))]
        assert lookup_videos(scans, listed, ["clips"]).files == {"clips": [""]}


def test_precomputed_files_replace_the_datasets_own(tmp_path: Path) -> None:
    (path,) = touch(tmp_path, "v.npy")
    own = numbered_files("clips", [Path("/own/v__0.npy"), Path("/own/v__1.npy")]) | {"poses": Path("/own/v.json")}
    listed = attach_precomputed([Video("v", Path("/v.mp4"), "test", own)], {"clips": tmp_path})
    assert listed[0].files == {"clips": path, "poses": Path("/own/v.json")}


def test_files_of_unused_roles_are_dropped() -> None:
    own = numbered_files("clips", [Path("a"), Path("b")]) | {"poses": Path("c")}
    assert keep_roles([Video("v", Path("v.mp4"), "test", own)], ["clips"])[0].files == {
        "clips": Path("a"),
        "clips/1": Path("b"),
    }


class TestKeys:
    """video_features appends the name of the stream or network to the video's name."""

    def test_rgb_comes_first_and_metadata_files_are_skipped(self, tmp_path: Path) -> None:
        flow, rgb, *_ = touch(tmp_path, "v_flow.npy", "v_rgb.npy", "v_fps.npy", "v_timestamps_ms.npy")
        assert matched_files(tmp_path, "v") == [[rgb, flow]]

    def test_multiple_networks_require_selecting_one(self, tmp_path: Path) -> None:
        touch(tmp_path, "i3d/v_rgb.npy", "r21d/v_r21d.npy")
        with pytest.raises(ConfigError, match=r"clips of v may be i3d/v_rgb\.npy and r21d/v_r21d\.npy"):
            matched_files(tmp_path, "v")
        assert matched_files(tmp_path / "r21d", "v") == [[tmp_path / "r21d/v_r21d.npy"]]

    def test_video_name_may_end_in_a_network_suffix(self, tmp_path: Path) -> None:
        own, other = touch(tmp_path, "my.npy", "my_clip.npy")
        assert matched_files(tmp_path, "my", "my_clip") == [[own], [other]]
        assert matched_files(tmp_path, "my") == [[own]]
