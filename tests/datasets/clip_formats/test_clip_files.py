"""Clip feature files: reading, validation and round trips."""

import fcntl
from pathlib import Path

import h5py
import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from features.datasets.clip_formats import base, clip_format, detect
from features.datasets.clip_formats.npy import CropFilesFormat, SingleCropFormat
from features.errors import ConfigError, SourceError
from features.registry import names
from features.store.formats.hdf5 import open_hdf5
from tests.datasets.clip_formats.samples import clips, table, whole

FORMATS = sorted(names("clip-format"))
SINGLE_CROP = ("arnet", "mist", "plain", "sultani", "video-features")


def save_npy(path: Path, array: np.ndarray) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    np.save(path, array)
    return path


def stacked(shape: tuple[int, ...]) -> np.ndarray:
    return np.arange(np.prod(shape), dtype=np.float32).reshape(shape)


@pytest.mark.parametrize("name", FORMATS)
def test_round_trip(name: str, tmp_path: Path) -> None:
    features = clips(7, crops=1 if name in SINGLE_CROP else 5)
    files = clip_format(name).write(tmp_path, [("01_0014", table(features)), ("02", table(features[:3]))])["01_0014"]
    loaded = detect(files)
    assert loaded.name == ("rtfm" if name == "plain" else name)  # they are read alike
    np.testing.assert_allclose(whole(loaded.load(files, "01_0014")), features, atol=5e-7 if name == "sultani" else 0)


@pytest.mark.parametrize("name", SINGLE_CROP)
def test_single_crop_formats_require_selecting_a_crop(name: str, tmp_path: Path) -> None:
    loaded = table(clips(7, crops=10))
    with pytest.raises(ConfigError, match=f"v has 10 crops, but {name} supports only one; select it"):
        clip_format(name).write(tmp_path, [("v", loaded)])
    files = clip_format(name).write(tmp_path, [("v", loaded.crop(4))])["v"]
    np.testing.assert_allclose(whole(detect(files).load(files, "v")), clips(7, crops=10)[:, 4:5], atol=5e-7)


def test_failed_write_leaves_no_partial_file(tmp_path: Path) -> None:
    broken = clips(3)
    broken[2] = np.nan
    with pytest.raises(SourceError, match="row 2, crop 0, channel 0 is not a finite number"):
        clip_format("arnet").write(tmp_path, [("v", table(broken))])
    assert not [path for path in tmp_path.rglob("*") if path.suffix == ".npy"]


class TestNpy:
    @pytest.mark.parametrize(
        ("shape", "table_shape"),
        [
            ((7, 6), (7, 1, 6)),
            ((7, 1, 1, 6), (7, 1, 6)),
            ((7, 10, 6), (7, 10, 6)),
            ((10, 7, 6), (7, 10, 6)),
            ((5, 3, 6), (3, 5, 6)),
            ((3, 1, 6), (3, 1, 6)),
        ],
    )
    def test_axes_are_reordered_to_clips_crops_channels(
        self, shape: tuple[int, ...], table_shape: tuple[int, ...], tmp_path: Path
    ) -> None:
        path = save_npy(tmp_path / "v_i3d.npy", stacked(shape))
        loaded = whole(clip_format("rtfm").load([path], "v"))
        assert loaded.shape == table_shape
        crops_first = table_shape != shape and len(shape) == 3
        np.testing.assert_array_equal(loaded, stacked(shape).swapaxes(0, 1) if crops_first else loaded)

    @pytest.mark.parametrize("shape", [(10, 10, 6), (10, 5, 6), (5, 1, 6)])
    def test_ambiguous_crop_axis_must_be_set(self, shape: tuple[int, ...], tmp_path: Path) -> None:
        path = save_npy(tmp_path / "v.npy", stacked(shape))
        with pytest.raises(SourceError, match="either may be the crops; set crop_axis: first or crop_axis: second"):
            clip_format("rtfm").load([path], "v")
        assert whole(clip_format("rtfm").load([path], "v", "second")).shape == shape
        assert whole(clip_format("rtfm").load([path], "v", "first")).shape == (shape[1], shape[0], 6)

    @pytest.mark.parametrize("dtype", ["<f2", ">f4", "<f8"])
    def test_values_become_float32(self, dtype: str, tmp_path: Path) -> None:
        path = save_npy(tmp_path / "v.npy", clips(4)[:, 0].astype(dtype))
        loaded = whole(clip_format("rtfm").load([path], "v"))
        assert loaded.dtype == np.float32
        np.testing.assert_array_equal(loaded[:, 0], clips(4)[:, 0].astype(dtype).astype(np.float32))

    @pytest.mark.parametrize(
        ("array", "message"),
        [
            (np.zeros((2, 3, 6)), "neither axis has 1, 5, 10 crops"),
            (np.zeros(6), r"has shape \(6,\), expected \(clips, channels\)"),
            (np.zeros((0, 6)), r"contains no features \(shape \(0, 1, 6\)\)"),
            (np.zeros((3, 6), np.int64), "contains int64, expected floating-point features"),
            (np.full((3, 6), np.inf), "row 0, crop 0, channel 0 is not a finite number"),
            (np.full((3, 6), 1e300), "row 0, crop 0, channel 0 is not a finite number"),
        ],
    )
    def test_invalid_arrays_are_rejected(self, array: np.ndarray, message: str, tmp_path: Path) -> None:
        path = save_npy(tmp_path / "v.npy", array)
        with pytest.raises(SourceError, match=message):
            whole(clip_format("rtfm").load([path], "v"))

    @pytest.mark.parametrize("content", [b"", b"hello", b"\x93NUMPY\x01\x00\xff\xff{"])
    def test_non_npy_files_are_rejected(self, content: bytes, tmp_path: Path) -> None:
        path = tmp_path / "v.npy"
        path.write_bytes(content)
        with pytest.raises(SourceError, match=r"v\.npy is not a valid npy file of plain numbers, or is damaged"):
            clip_format("rtfm").load([path], "v")

    def test_pickled_and_truncated_arrays_are_rejected(self, tmp_path: Path) -> None:
        path = tmp_path / "v.npy"
        np.save(path, np.array([{}], object), allow_pickle=True)
        with pytest.raises(SourceError, match="Python objects"):
            clip_format("rtfm").load([path], "v")
        save_npy(path, np.zeros((5, 6))).write_bytes(path.read_bytes()[:-8])
        with pytest.raises(SourceError, match="or is damaged"):
            clip_format("rtfm").load([path], "v")

    def test_missing_file_is_reported(self, tmp_path: Path) -> None:
        with pytest.raises(SourceError, match=r"v\.npy: No such file or directory; check"):
            clip_format("rtfm").load([tmp_path / "v.npy"], "v")


class TestHalfPrecision:
    def test_output_matches_reference_layout(self, tmp_path: Path) -> None:
        features = clips(88, crops=10, channels=512)
        files = CropFilesFormat(half=True).write(tmp_path, [("Abuse028_x264", table(features))])["Abuse028_x264"]
        assert files[5].name == "Abuse028_x264__5.npy" and files[5].stat().st_size == 90_240
        assert np.array_equal(np.load(files[5]), features[:, 5].astype(np.float16))

    def test_overflow_is_rejected(self, tmp_path: Path) -> None:
        with pytest.raises(ConfigError, match="beyond 65504, which half precision cannot hold"):
            SingleCropFormat(half=True).write(tmp_path, [("v", table(clips(2) * 1e6))])


class TestCropFiles:
    def files(self, folder: Path, names: list[str], rows: int = 4) -> list[Path]:
        return [save_npy(folder / name, clips(rows, seed=number)[:, 0]) for number, name in enumerate(names)]

    @pytest.mark.parametrize("names", [["v__0.npy", "v__1.npy"], ["v_0.npy", "v_1.npy"], ["v.npy", "v__1.npy"]])
    def test_crops_are_stacked(self, names: list[str], tmp_path: Path) -> None:
        loaded = whole(clip_format("crop-files").load(self.files(tmp_path, names), "v"))
        np.testing.assert_array_equal(loaded, np.concatenate([clips(4, seed=0), clips(4, seed=1)], axis=1))

    def test_missing_crop_is_reported(self, tmp_path: Path) -> None:
        files = self.files(tmp_path, ["v__0.npy", "v__2.npy"])
        with pytest.raises(SourceError, match=r"v has crops \[0, 2\], but not 1; add that file"):
            clip_format("crop-files").load(files, "v")

    def test_crops_of_different_lengths_are_rejected(self, tmp_path: Path) -> None:
        files = [*self.files(tmp_path, ["v__0.npy"]), save_npy(tmp_path / "v__1.npy", clips(5)[:, 0])]
        with pytest.raises(SourceError, match=r"v__1\.npy has shape \(5, 6\), but v__0\.npy has \(4, 6\)"):
            clip_format("crop-files").load(files, "v")

    def test_multi_crop_files_are_rejected(self, tmp_path: Path) -> None:
        files = [save_npy(tmp_path / f"v__{number}.npy", clips(4, crops=5)) for number in range(2)]
        with pytest.raises(SourceError, match=r"v__0\.npy has 5 crops, expected one per file"):
            clip_format("crop-files").load(files, "v")

    def test_urdmu_writes_one_underscore(self, tmp_path: Path) -> None:
        written = CropFilesFormat("_").write(tmp_path, [("v", table(clips(4, crops=5)))])["v"]
        assert [path.name for path in written] == [f"v_{number}.npy" for number in range(5)]


class TestSultani:
    def test_line_has_six_decimals_and_trailing_spaces(self, tmp_path: Path) -> None:
        features = np.array([[[0.25, 1.0]], [[0.0, 1 / 3]]], np.float32)
        (path,) = clip_format("sultani").write(tmp_path, [("v", table(features))])["v"]
        assert path.name == "v_C.txt"
        assert path.read_text() == "0.250000 1.000000 \n0.000000 0.333333 \n"

    @pytest.mark.parametrize("text", ["1 2\n3\n", "1 two\n", "ä"])
    def test_invalid_table_is_rejected(self, text: str, tmp_path: Path) -> None:
        path = tmp_path / "v_C.txt"
        path.write_text(text, encoding="utf-8")
        with pytest.raises(SourceError, match=r"v_C\.txt is not a valid table of numbers with equally long lines"):
            clip_format("sultani").load([path], "v")

    def test_empty_file_is_rejected(self, tmp_path: Path) -> None:
        path = tmp_path / "v_C.txt"
        path.write_text("\n")
        with pytest.raises(SourceError, match="contains no features"):
            clip_format("sultani").load([path], "v")

    @pytest.mark.shared
    def test_reference_sample_round_trips(self, shared: Path, tmp_path: Path) -> None:
        with np.load(shared / "data" / "ucf_crime" / "sultani_c3d_32segments_sample.npz") as file:
            name = next(key for key in file.files if file[key].shape == (32, 4096))
            features = file[name]
        (path,) = clip_format("sultani").write(tmp_path, [("v", table(features[:, None]))])["v"]
        loaded = clip_format("sultani").load([path], "v")
        np.testing.assert_array_equal(whole(loaded)[:, 0], features.astype(np.float32))
        assert loaded.segments


class TestMist:
    def test_file_lists_its_videos(self, tmp_path: Path) -> None:
        files = clip_format("mist").write(tmp_path, [("a", table(clips(3))), ("b", table(clips(4)))])
        (path,) = files["a"]
        assert clip_format("mist").videos(path) == ["a", "b"]  # type: ignore[attr-defined]
        assert clip_format("mist").load([path], "b").rows == 4

    def test_a_file_needs_no_lock(self, tmp_path: Path) -> None:
        """Many network file systems do not support locks. The test holds the lock as another process might."""
        (path,) = clip_format("mist").write(tmp_path, [("a", table(clips(3)))])["a"]
        with path.open() as other:
            fcntl.flock(other, fcntl.LOCK_EX)
            assert clip_format("mist").load([path], "a").rows == 3
            open_hdf5(path, "w").close()

    def test_missing_video_is_reported(self, tmp_path: Path) -> None:
        (path,) = clip_format("mist").write(tmp_path, [("a", table(clips(3)))])["a"]
        with pytest.raises(SourceError, match=r"features\.h5 has no b\.npy; it has 1 entries: a\.npy"):
            clip_format("mist").load([path], "b")

    @pytest.mark.parametrize("array", [np.zeros((3, 6), np.uint8), np.zeros(6, "f4"), np.zeros((0, 6), "f4")])
    def test_invalid_entries_are_rejected(self, array: np.ndarray, tmp_path: Path) -> None:
        with h5py.File(tmp_path / "v.h5", "w") as file:
            file["v.npy"] = array
        with pytest.raises(SourceError, match=r"v\.npy has shape .*, expected floating-point \(clips, channels\)"):
            clip_format("mist").load([tmp_path / "v.h5"], "v")

    @pytest.mark.parametrize("way", ["external", "virtual", "link", "link to a link"])
    def test_external_data_is_not_read(self, way: str, tmp_path: Path) -> None:
        (tmp_path / "secret").write_bytes(clips(3).tobytes())
        with h5py.File(tmp_path / "other.h5", "w") as other:
            other["a"] = clips(3)[:, 0]
        with h5py.File(tmp_path / "v.h5", "w") as file:
            if way == "external":
                file.create_dataset("v.npy", (3, 6), "f4", external=[(str(tmp_path / "secret"), 0, 72)])
            elif way == "virtual":
                layout = h5py.VirtualLayout((3, 6), "f4")
                layout[:] = h5py.VirtualSource(tmp_path / "other.h5", "a", (3, 6))
                file.create_virtual_dataset("v.npy", layout)
            else:
                file["out"] = h5py.ExternalLink(tmp_path / "other.h5", "/")
                file["v.npy"] = h5py.SoftLink("/out/a") if way[4:] else h5py.ExternalLink(tmp_path / "other.h5", "a")
        with pytest.raises(
            SourceError, match=r"v\.h5: .*v\.npy (is a link|is in other files).*; use a self-contained file"
        ):
            clip_format("mist").load([tmp_path / "v.h5"], "v")

    def test_non_hdf5_file_is_rejected(self, tmp_path: Path) -> None:
        path = tmp_path / "v.h5"
        path.write_bytes(b"nothing")
        with pytest.raises(SourceError, match=r"v\.h5 is not a valid HDF5 file, or is damaged"):
            clip_format("mist").load([path], "v")


@pytest.mark.parametrize(
    ("paths", "name"),
    [
        (["v_i3d.npy"], "rtfm"),
        (["v.npy"], "rtfm"),
        (["v__0.npy"], "crop-files"),
        (["v.npy", "v_1.npy"], "crop-files"),
        (["v/feature.npy"], "arnet"),
        (["v_C.txt"], "sultani"),
        (["all.h5"], "mist"),
    ],
)
def test_format_is_detected_from_file_names(paths: list[str], name: str) -> None:
    assert detect([Path(path) for path in paths]).name == name


def test_unknown_suffix_is_rejected() -> None:
    with pytest.raises(SourceError, match=r"v\.mat is not in a known clip format \(suffixes: \.h5, "):
        detect([Path("v.mat")])


@given(rows=st.integers(1, 40), crops=st.sampled_from([1, 5, 10]), block=st.integers(1, 400))
def test_blocks_concatenate_to_the_full_array(rows: int, crops: int, block: int) -> None:
    features = clips(rows, crops)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(base, "BLOCK_VALUES", block)
        blocks = list(table(features).blocks())
    np.testing.assert_array_equal(np.concatenate([part for _, part in blocks]), features)
    assert [first for first, _ in blocks] == list(np.cumsum([0, *(len(part) for _, part in blocks)])[:-1])


class TestStreams:
    def test_streams_of_different_lengths_are_rejected(self, tmp_path: Path) -> None:
        files = [save_npy(tmp_path / f"v_{name}.npy", stacked((rows, 4))) for name, rows in (("rgb", 3), ("flow", 2))]
        with pytest.raises(SourceError, match=r"v_rgb\.npy has shape \(3, 1, 4\), but v_flow\.npy has \(2, 1, 4\)"):
            detect(files).load(files, "v")

    def test_explicit_format_rejects_other_files(self, tmp_path: Path) -> None:
        files = [save_npy(tmp_path / "v_r21d.npy", stacked((3, 4)))]
        with pytest.raises(SourceError, match=r"v has v_r21d\.npy, expected v_rgb\.npy and v_flow\.npy"):
            clip_format("video-features").load(files, "v")

    def test_an_odd_number_of_channels_is_not_written(self, tmp_path: Path) -> None:
        with pytest.raises(ConfigError, match="v has 7 channels, which cannot be two streams"):
            clip_format("video-features").write(tmp_path, [("v", table(clips(3, channels=7)))])
