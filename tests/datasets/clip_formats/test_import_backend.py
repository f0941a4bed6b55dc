"""The `import` backend for clips, which turns precomputed files into artifacts."""

from pathlib import Path
from typing import Any

import h5py
import numpy as np
import pytest

from features.datasets.base import numbered_files
from features.datasets.clip_formats import base, clip_format
from features.errors import ConfigError, SourceError
from features.extract.clips.imported import KNOWN_RELEASES, ClipImportRecipe
from features.extract.clips.recipe import ClipsRecipe
from features.extract.clips.table import Clips, read_clips
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context
from features.store.artifact import Artifact
from features.store.store import Store
from tests.datasets.clip_formats.samples import PrecomputedVideo, clips, table

CONTEXT = Context("shanghaitech-weak", (), {"frames": FramesRecipe()})


def recipe(**parameters: Any) -> ClipsRecipe:
    return ClipsRecipe.resolve({"backend": "import", **parameters}, CONTEXT)


def no_progress(_: int) -> None:
    """Ignore progress."""


@pytest.fixture
def store(tmp_path: Path) -> Store:
    return Store(tmp_path / "store", create=True)


def store_clips(store: Store, video: PrecomputedVideo, **parameters: Any) -> Artifact:
    clips_recipe = recipe(**parameters)
    with store.create("clips", "ab" * 32, recipe=clips_recipe, inputs={"source": video.digest}) as out:
        clips_recipe.load(Machine()).extract(video, out, no_progress)
    return store.open("clips", "ab" * 32)


def import_clips(store: Store, video: PrecomputedVideo, **parameters: Any) -> tuple[Clips, np.ndarray]:
    with store_clips(store, video, **parameters) as artifact:
        result = read_clips(artifact)
        return result, np.asarray(result.features[:])


def write_precomputed(folder: Path, features: np.ndarray, name: str = "rtfm") -> dict[str, Path]:
    files = clip_format(name).write(folder, [("01_0014", table(features))])["01_0014"]
    return numbered_files("clips", files)


@pytest.mark.parametrize(("name", "crops"), [("rtfm", 10), ("crop-files", 5), ("arnet", 1), ("mist", 1)])
def test_artifact_holds_the_file_values(name: str, crops: int, store: Store, tmp_path: Path) -> None:
    features = clips(6, crops)
    result, values = import_clips(store, PrecomputedVideo(write_precomputed(tmp_path, features, name)))
    np.testing.assert_array_equal(values, features)
    assert result.start.tolist() == [0, 16, 32, 48, 64, 80]
    assert result.stop.tolist() == [16, 32, 48, 64, 80, 96]


def test_the_last_clip_ends_with_the_video(store: Store, tmp_path: Path) -> None:
    result, _ = import_clips(store, PrecomputedVideo(write_precomputed(tmp_path, clips(7))))
    assert (result.start[-1], result.stop[-1], result.valid[-1]) == (96, 100, 4)


def test_tail_rule_is_recorded_in_statistics(store: Store, tmp_path: Path) -> None:
    with store_clips(store, PrecomputedVideo(write_precomputed(tmp_path, clips(7)))) as artifact:
        assert artifact.meta["statistics"]["placed_by"] == "repeat"


def test_long_files_are_read_block_by_block(store: Store, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(base, "BLOCK_VALUES", 60)
    features = clips(40, crops=5)
    result, values = import_clips(store, PrecomputedVideo(write_precomputed(tmp_path, features), total=640))
    np.testing.assert_array_equal(values, features)
    assert len(result) == 40


def test_segment_spans_follow_their_rule(store: Store, tmp_path: Path) -> None:
    files = write_precomputed(tmp_path, clips(32), "sultani")
    result, _ = import_clips(store, PrecomputedVideo(files, total=640), layout="segments", rule="sultani")
    assert (result.start[:4].tolist(), result.stop[-1]) == ([0, 16, 32, 64], 39 * 16)
    assert recipe(layout="segments", rule="sultani").digest != recipe(layout="segments").digest


def test_segments_require_layout_segments(store: Store, tmp_path: Path) -> None:
    files = write_precomputed(tmp_path, clips(6), "sultani")
    with pytest.raises(SourceError, match=r"01_0014_C\.txt holds segments, not clips; set layout: segments"):
        import_clips(store, PrecomputedVideo(files))


def test_clip_count_mismatch_is_rejected_unless_spread(store: Store, tmp_path: Path) -> None:
    video = PrecomputedVideo(write_precomputed(tmp_path, clips(9)))
    with pytest.raises(SourceError, match=r"01_0014_i3d\.npy has 9 clips, but the video has 100 frames"):
        import_clips(store, video)
    assert import_clips(store, video, counts="spread")[0].stop[-1] == 100


@pytest.mark.parametrize(("channels", "counts"), [(256, "refuse"), (256, "spread"), (64, "refuse")])
def test_transposed_features_are_rejected(channels: int, counts: str, store: Store, tmp_path: Path) -> None:
    path = tmp_path / "01_0014.npy"
    features = np.random.default_rng(0).random((10, channels), np.float32)
    video = PrecomputedVideo({"clips": path}, total=160)
    np.save(path, np.ascontiguousarray(features.T))
    with pytest.raises(SourceError, match=rf"its shape is \({channels}, 10\), so save it transposed") as error:
        import_clips(store, video, counts=counts)
    assert "spread" not in str(error.value)

    np.save(path, features)
    assert import_clips(store, video, counts=counts)[1].shape == (10, 1, channels)


@pytest.mark.parametrize(("rows", "options"), [(32, {"layout": "segments"}), (21, {"length": 1, "stride": 1})])
def test_rows_that_may_outnumber_the_frames(rows: int, options: dict[str, Any], store: Store, tmp_path: Path) -> None:
    video = PrecomputedVideo(write_precomputed(tmp_path, clips(rows)), total=20)
    assert len(import_clips(store, video, **options)[0]) == rows


def test_spans_index_sampled_frames(store: Store, tmp_path: Path) -> None:
    video = PrecomputedVideo(write_precomputed(tmp_path, clips(6)), numbers=np.arange(0, 100, 4))
    assert import_clips(store, video)[0].start.tolist() == [0, 4, 8, 12, 16, 20]


def test_recording_reads_its_source_file(store: Store, tmp_path: Path) -> None:
    path = write_precomputed(tmp_path, clips(6))["clips"]
    assert len(import_clips(store, PrecomputedVideo({}, reader="none", path=path))[0]) == 6


@pytest.mark.parametrize("name", sorted(name for name, known in KNOWN_RELEASES.items() if "tail" in known))
def test_clips_are_contiguous_when_length_comes_from_clip_count(name: str, store: Store, tmp_path: Path) -> None:
    files = write_precomputed(tmp_path, clips(6), {"mist": "mist", "arnet": "arnet"}.get(name, "crop-files"))
    stride = KNOWN_RELEASES[name].get("stride", 16)
    result, _ = import_clips(store, PrecomputedVideo(files, total=6 * stride, reader="none"), provenance=name)
    assert result.start.tolist() == [stride * row for row in range(6)]


def test_explicit_tail_rule_is_enforced_for_real_video(store: Store, tmp_path: Path) -> None:
    files = write_precomputed(tmp_path, clips(6), "arnet")
    with pytest.raises(SourceError, match="tail 'drop-last' gives 5; 'drop' or 'repeat' gives 6; set the"):
        import_clips(store, PrecomputedVideo(files, total=96), provenance="arnet")


def test_missing_file_error_says_where_to_put_it(store: Store) -> None:
    with pytest.raises(
        SourceError, match=r"test/01_0014 has no precomputed clips; put a file such as 01_0014\.npy in the folder"
    ):
        import_clips(store, PrecomputedVideo({}))


def test_deleted_file_fails_only_its_video(store: Store, tmp_path: Path) -> None:
    for name in ("gone.npy", "gone.h5"):
        with pytest.raises(SourceError, match=name):
            import_clips(store, PrecomputedVideo({"clips": tmp_path / name}))


def test_multi_video_file_gives_each_video_its_features(store: Store, tmp_path: Path) -> None:
    with h5py.File(tmp_path / "all.h5", "w") as file:
        file["01_0014.npy"], file["01_0015.npy"] = clips(6)[:, 0], clips(6, seed=1)[:, 0]
    result = import_clips(store, PrecomputedVideo({"clips": tmp_path / "all.h5"}))
    np.testing.assert_array_equal(result[1], clips(6))


@pytest.mark.parametrize("name", sorted(KNOWN_RELEASES))
def test_provenance_expands_to_known_parameters(name: str) -> None:
    known = KNOWN_RELEASES[name]
    parameters = ClipImportRecipe.configured({"provenance": name}, CONTEXT).content()["parameters"]
    assert parameters == parameters | dict(known)
    assert " " in parameters["provenance"]


def test_mistyped_provenance_is_not_treated_as_free_text() -> None:
    with pytest.raises(ConfigError, match=r"unknown provenance 'rtmf' \(did you mean 'rtfm'"):
        ClipImportRecipe.configured({"provenance": "rtmf"}, CONTEXT)


def test_explicit_parameters_override_provenance() -> None:
    result = ClipImportRecipe.configured({"provenance": "rtfm", "tail": "repeat"}, CONTEXT)
    assert (result.tail, result.crop_axis) == ("repeat", "second")
    assert ClipImportRecipe.configured({"provenance": "by hand"}, CONTEXT).provenance == "by hand"


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"format": "rtmf"}, "did you mean 'rtfm'"),
        ({"tail": "whole"}, "tail"),
        ({"length": 0}, "length"),
        ({"layuot": "clips"}, "no parameter 'layuot' .did you mean 'layout'"),
    ],
)
def test_invalid_parameters_are_rejected(parameters: dict[str, Any], message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        recipe(**parameters)


@pytest.mark.shared
def test_real_ten_crop_files_of_a_real_video(shared: Path, store: Store, tmp_path: Path) -> None:
    with np.load(shared / "data" / "shanghaitech_i3d" / "rtfm_tencrop_sample.npz") as file:
        features = file["test/01_001"].astype(np.float32)
    video = PrecomputedVideo(write_precomputed(tmp_path, features), total=764)
    result, values = import_clips(store, video, provenance="rtfm")
    np.testing.assert_array_equal(values, features)
    assert (len(result), result.start[-1], result.stop[-1]) == (48, 752, 764)
