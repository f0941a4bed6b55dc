"""Clip presets and their overrides."""

import json
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from features.config.stages import unfreeze_recipe
from features.datasets.base import Video
from features.errors import ConfigError
from features.extract.clips.preprocessing.clip_indices import split_into_clips
from features.extract.clips.preprocessing.view import View
from features.extract.clips.presets import PRESETS
from features.extract.clips.recipe import ClipsRecipe
from features.extract.feature import VideoInput
from features.extract.flow.dis import DisRecipe
from features.extract.flow.tvl1 import Tvl1Recipe
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context
from features.video.reading import make_index

# (crops, channels) of the precomputed files, or of those the reference repositories write.
SHAPES = {
    "deepmind": (1, 400), "piergiaj": (1, 1024), "arnet-released": (1, 2048), "arnet-fixed": (1, 2048),
    "rtfm": (10, 2048), "gowtham": (10, 2048), "urdmu": (10, 1024), "deepmil": (10, 1024), "xd": (5, 1024),
    "mist": (1, 1024), "video_features": (1, 1024), "r2plus1d": (1, 512), "s3d": (1, 1024), "clip": (1, 512),
    "vadclip": (10, 512), "lagovad": (1, 512), "anomalyclip": (1, 512), "cliptsa": (1, 512),
    "mobilenet": (1, 1280),
}  # fmt: skip


def untrained(choice: str | dict[str, Any], context: Context) -> ClipsRecipe:
    """Resolve a preset with random weights, so that no file is needed."""
    entry = {"preset": choice} if isinstance(choice, str) else choice
    return ClipsRecipe.resolve({**entry, "weights": "random"}, context)


@pytest.mark.parametrize("name", SHAPES)
def test_feature_shape_matches_the_reference(context, name):
    source = untrained(name, context).source
    assert (source.crops, source.channels) == SHAPES[name]


def test_every_available_preset_has_an_expected_shape():
    assert set(SHAPES) == {name for name, preset in PRESETS.items() if not preset.missing}


def test_presets_have_distinct_digests(context):
    digests = {untrained(name, context).digest for name in SHAPES}
    assert len(digests) == len(SHAPES)


@pytest.mark.parametrize("name", SHAPES)
def test_recipe_round_trips_through_the_plan(context, name):
    recipe = untrained(name, context)
    assert unfreeze_recipe(json.loads(json.dumps(recipe.frozen()))) == recipe


@pytest.mark.parametrize("name", ["arnet-released", "arnet-fixed"])
def test_arnet_presets_read_flow(context, name):
    assert untrained(name, context).reads == ("flow",)


def test_overrides_are_merged_into_the_preset(context):
    entry = {"preset": "video_features", "stream": "both", "length": 32, "resize": {"filter": "cv2-bilinear"}}
    view = untrained(entry, context).source.view
    assert (view.length, view.stride, view.resize.size, view.resize.filter) == (32, 64, 256, "cv2-bilinear")
    assert view.flow.levels == "float"


@pytest.mark.parametrize("preset", ["rtfm", "deepmind"])
def test_other_backend_keeps_the_preset_preprocessing(context, preset):
    """The preset's network options, such as the layer of `deepmind`, do not apply to it."""
    recipe = untrained({"preset": preset, "backend": "tiny"}, context)
    assert recipe.source.backend == "tiny"
    assert recipe.source.view == untrained(preset, context).source.view


def test_frames_at_the_preset_rate_are_not_resampled():
    frames = FramesRecipe(policy="fps", fps=24)
    at_24 = Context("plaza", (), {"frames": frames, "flow": Tvl1Recipe(frames=frames)})
    assert untrained({"preset": "xd", "stream": "both"}, at_24).source.view.fps is None
    native = Context("plaza", (), {"frames": FramesRecipe.resolve("native")})
    assert untrained("xd", native).source.view.fps == 24


@pytest.mark.parametrize(
    ("choice", "message"),
    [
        ("rftm", r"no preset or backend 'rftm' \(did you mean 'rtfm'\?\)"),
        ({"preset": "rftm"}, r"no preset 'rftm' \(did you mean 'rtfm'\?\)"),
        ("sultani", "preset 'sultani' needs the Caffe network C3D"),
        ({"weights": "a.pt"}, "'clips' has no preset; available: anomalyclip, arnet-fixed, .* or set backend: import"),
        ("tiny", "has no preprocessing settings; choose a preset"),
        ({"preset": "xd", "stream": "both"}, r"24 fps skips frames; set frames: \{fps: 24, resampling: ffmpeg\}"),
        ({"preset": "rtfm", "stream": "flow"}, "supports only rgb, not flow; set stream: rgb"),
        ({"preset": "mist", "stream": "flow"}, "stream 'flow' needs 'flow'"),
        ({"preset": "arnet-fixed", "flow": {"backend": "tvl"}}, r"unknown flow 'tvl' \(did you mean 'tvl1'\?\)"),
    ],
)
def test_invalid_entry_is_rejected(context, choice, message):
    with pytest.raises(ConfigError, match=message):
        ClipsRecipe.resolve(choice, context)


def test_flow_with_another_pairing_is_rejected():
    frames = FramesRecipe()
    other = Context("plaza", (), {"frames": frames, "flow": DisRecipe(frames=frames, pairing="hf2vad")})
    with pytest.raises(ConfigError, match="reads flow with pairing 'forward', found 'hf2vad'"):
        ClipsRecipe.resolve("arnet-fixed", other)


@pytest.mark.parametrize(
    ("choice", "message"),
    [
        (
            "arnet-fixed",
            "expects flow from 'tvl1', but the config uses 'dis'; set flow: tvl1, or set flow: {backend: dis}",
        ),
        ({"preset": "video_features", "stream": "both"}, "expects flow from 'raft', but the config uses 'dis'"),
    ],
)
def test_other_flow_backend_must_be_set_explicitly(choice, message):
    frames = FramesRecipe()
    other = Context("plaza", (), {"frames": frames, "flow": DisRecipe(frames=frames)})
    with pytest.raises(ConfigError, match=message):
        ClipsRecipe.resolve(choice, other)
    entry = dict(choice) if isinstance(choice, dict) else {"preset": choice}
    assert untrained(entry | {"flow": {"backend": "dis"}}, other).source.view.flow.backend == "dis"


@pytest.mark.integration
@pytest.mark.shared
@pytest.mark.parametrize(
    ("preset", "changes", "file", "array"),
    [
        ("video_features", {}, "i3d__v_GGSY1Qvo990_rgb_raft_None_None_None", "rgb"),
        ("video_features", {"length": 24, "stride": 24, "fps": 25}, "i3d__v_GGSY1Qvo990_None_raft_24_24_25", "rgb"),
        ("video_features", {"length": 24, "stride": 12, "fps": 15}, "i3d__v_GGSY1Qvo990_None_raft_24_12_15", "rgb"),
        ("r2plus1d", {}, "r21d__v_GGSY1Qvo990_r2plus1d_18_16_kinetics_None_None_None", "r21d"),
        ("s3d", {}, "s3d__v_GGSY1Qvo990_None_None_None", "s3d"),
        ("s3d", {"length": 32, "stride": 32, "fps": 20}, "s3d__v_GGSY1Qvo990_32_32_20", "s3d"),
        ("clip", {}, "clip__v_GGSY1Qvo990_ViT-B_32_1_None", "clip"),
    ],
)
def test_clip_count_of_a_real_video_matches_the_reference(shared: Path, preset, changes, file, array):
    folder = shared / "golden" / "video_features"
    reference = np.load(folder / f"{file}.npz")
    path = folder / "v_GGSY1Qvo990.mp4"
    video = VideoInput(Video("v", path, "test"), make_index(path), FramesRecipe().sampling, {}, None)
    cuts = split_into_clips(View(**{**PRESETS[preset].view, "flow": None, **changes}), video)
    assert len(cuts) == len(reference[array])
    if "timestamps_ms" in reference and not changes and preset == "video_features":
        after = np.array([cuts.place(clip, 0, None)[1] for clip in range(len(cuts))])
        np.testing.assert_allclose(1000 * np.array(video.index.seconds)[after], reference["timestamps_ms"], atol=0.1)
