"""Recipes of STG-NF from config entries."""

from pathlib import Path
from typing import Any

import pytest

from features.errors import ConfigError, WeightsError
from features.extract.tracks.bytetrack import ByteTrackRecipe
from features.extract.tracks.recipe import TracksRecipe
from features.models.stgnf.recipe import StgnfRecipe
from features.recipe import Context, Recipe


class Boxes(Recipe):
    kind = "boxes"
    backend = "made"


def recipe(entry: dict[str, Any], dataset: str = "folder", weights: Path | None = None) -> StgnfRecipe:
    return StgnfRecipe.resolve({"name": "stgnf", **entry}, Context(dataset, (weights,) if weights else (), {}))


@pytest.mark.parametrize(
    ("dataset", "preset", "seg_len", "centre", "supervised"),
    [
        ("shanghaitech", None, 24, 3, False),
        ("shanghaitech-hr", None, 24, 3, False),
        ("ubnormal", None, 16, 3, False),
        ("ubnormal", "ubnormal-supervised", 16, 10, True),
        ("aihub", None, 24, 3, False),
        ("njust", None, 24, 3, False),
        ("folder", "ubnormal", 16, 3, False),
    ],
)
def test_dataset_selects_the_reference_settings(
    dataset: str, preset: str | None, seg_len: int, centre: float, supervised: bool
) -> None:
    resolved = recipe({"preset": preset} if preset else {}, dataset)
    assert (resolved.seg_len, resolved.R, resolved.supervised) == (seg_len, centre, supervised)
    assert (resolved.epochs, resolved.batch_size, resolved.learning_rate, resolved.lr_decay) == (8, 256, 5e-4, 0.99)
    assert (resolved.seg_stride, resolved.num_transform, resolved.K) == (6, 2, 8)


def test_config_overrides_the_preset() -> None:
    resolved = recipe({"label": "mine", "preset": "ubnormal", "R": 5, "seed": 29})
    assert (resolved.seg_len, resolved.R, resolved.seed) == (16, 5, 29)


@pytest.mark.parametrize(
    ("entry", "fill"),
    [({}, True), ({"windows": "published"}, False), ({"windows": "published", "fill": True}, True)],
)
def test_published_windows_do_not_fill_joints_by_default(entry: dict[str, Any], fill: bool) -> None:
    assert recipe(entry).fill is fill


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        ({"epoch": 3}, "no parameter 'epoch' .*'epochs'"),
        ({"windows": "soud"}, "windows"),
        ({"preset": "shanghai"}, "no preset 'shanghai'"),
        ({"seg_len": 22}, "seg_len"),
        ({"fill": False}, "'fill' cannot be turned off with 'windows: sound', which always fills"),
        ({"frame_order": "string"}, "'frame_order: string' requires 'windows: published'"),
        ({"L": 3}, "L is 3; only the reference value 1"),
        ({"hidden_dim": 8}, "hidden_dim is 8; only the reference value 0"),
        ({"flow_permutation": "invconv"}, "flow_permutation is 'invconv'; only the reference value 'permute'"),
        ({"model_confidence": True}, "model_confidence is True; only the reference value False"),
        ({"num_transform": 9}, "num_transform"),
    ],
)
def test_invalid_option_is_rejected_by_name(entry: dict[str, Any], message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        recipe(entry)


def test_fixed_options_may_be_set_explicitly() -> None:
    assert recipe({"L": 1, "hidden_dim": 0}).digest == recipe({}).digest


def test_tracks_of_boxes_are_rejected() -> None:
    context = Context("folder", (), {"tracks": TracksRecipe(rows=Boxes(), tracker=ByteTrackRecipe())})
    with pytest.raises(ConfigError, match="needs tracks of poses, not of boxes"):
        StgnfRecipe.resolve({"name": "stgnf"}, context)


def test_checkpoint_needs_no_training_videos_or_training_options(tmp_path: Path) -> None:
    (tmp_path / "some.tar").write_bytes(b"weights")
    resolved = recipe({"weights": "some.tar"}, weights=tmp_path)
    assert (resolved.windows, resolved.fill, resolved.supervised) == ("published", False, False)
    assert resolved.trains_on == () and recipe({}).trains_on == ("train",)
    assert resolved.scores_on == ("test",)
    supervised = recipe({"weights": "some.tar", "preset": "ubnormal-supervised"}, weights=tmp_path)
    assert (supervised.R, supervised.supervised) == (10, False)
    assert supervised.reads == ("poses", "tracks")


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        ({"epochs": 3}, "epochs has no effect"),
        ({"seed": 1}, "seed has no effect"),
        ({"windows": "sound"}, "need 'windows: published'"),
    ],
)
def test_training_options_are_rejected_with_a_checkpoint(tmp_path: Path, entry: dict[str, Any], message: str) -> None:
    (tmp_path / "some.tar").write_bytes(b"weights")
    with pytest.raises(ConfigError, match=message):
        recipe({"weights": "some.tar", **entry}, weights=tmp_path)


def test_missing_checkpoint_is_rejected(tmp_path: Path) -> None:
    with pytest.raises(WeightsError, match="not found in"):
        recipe({"weights": "none.tar"}, weights=tmp_path)


@pytest.mark.parametrize("weights", [None, 3])
def test_weights_must_be_a_file_name(tmp_path: Path, weights: Any) -> None:
    with pytest.raises(ConfigError, match=f"'weights' is {weights}, expected a file name"):
        recipe({"weights": weights}, weights=tmp_path)


@pytest.mark.parametrize(("entry", "kinds"), [({}, 2), ({"preset": "ubnormal-supervised"}, 3)])
def test_supervised_training_reads_labels_of_persons(entry: dict[str, Any], kinds: int) -> None:
    assert recipe(entry).reads == ("poses", "tracks", "person_labels")[:kinds]
