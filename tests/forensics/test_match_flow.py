"""`features match` on features of an optical flow stream."""

import logging
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch
from PIL import Image

from features.extract.clips import recipe
from features.extract.clips.preprocessing.streams import quantise_flow
from features.extract.clips.preprocessing.view import FlowView
from features.extract.feature import Machine
from features.extract.flow.backend import flow_geometry
from features.extract.flow.dis import DisBackend, DisRecipe
from features.extract.frames.recipe import FramesRecipe
from features.forensics import match_files, match_recipes
from tests.extract.conformance import texture
from tests.forensics.results import recipes, run_match
from tests.forensics.small import FRAMES, MOVING, PLANES, write_weights
from tests.forensics.synthetic import Network, Settings
from tests.support.commands import Run

pytestmark = pytest.mark.integration

Publish = Callable[..., Path]


@pytest.fixture(autouse=True)
def moving(small: None, monkeypatch: pytest.MonkeyPatch) -> None:
    """Use a single preset, with RGB and flow streams."""
    for module in (recipe, match_recipes, match_files):
        monkeypatch.setattr(module, "PRESETS", {"moving": MOVING})


def walk(seed: int, frames: int) -> np.ndarray:
    """Return uint8 (frames, 28, 36, 3): a texture seen through a randomly moving window."""
    steps = np.random.default_rng(seed).integers(-2, 3, (frames, 2))
    steps += np.sin(np.arange(frames)[:, None] / [7, 11]).round().astype(int)
    places = steps.cumsum(axis=0)
    places -= places.min(axis=0)
    height, width = places.max(axis=0) + np.array([28, 36])
    sheet = texture(height, width, seed)
    return np.stack([sheet[top : top + 28, left : left + 36] for top, left in places])


@pytest.fixture(scope="module")
def videos(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Videos with motion, as folders of images."""
    folder = tmp_path_factory.mktemp("walks")
    for seed, (name, frames) in enumerate(FRAMES.items()):
        (folder / name).mkdir()
        for number, image in enumerate(walk(seed, frames)):
            Image.fromarray(image).save(folder / name / f"{number:04}.png")
    return folder


@pytest.fixture
def weights(tmp_path: Path) -> dict[str, Path]:
    return {stream: write_weights(tmp_path / f"{stream}.pt", stream=stream) for stream in PLANES}


def network_input(seed: int, frames: int, stream: str, **flow: Any) -> np.ndarray:
    """Return the network input, float32 (clips, planes, 16, 20, 20), computed without the pipeline."""
    images = walk(seed, frames)
    if stream == "rgb":
        seen = images[:-1].transpose(0, 3, 1, 2)
    else:
        size = flow_geometry(28, 36, None, DisBackend.min_side, DisBackend.multiple)
        padded, dis = size.frames(images), DisBackend(DisRecipe(frames=FramesRecipe()), Machine())
        vectors = np.rint(size.vectors(dis.pairs(padded[:-1], padded[1:])) * 64) / 64
        seen = quantise_flow(vectors, FlowView(bound=4))
        seen = seen[:, [0, 0]] if flow.get("components") == "xx" else seen
    clips = len(seen) // 16
    cropped = seen[: clips * 16, :, 4:24, 8:28].reshape(clips, 16, -1, 20, 20).transpose(0, 2, 1, 3, 4)
    return ((cropped - 127.5) / 127.5).astype(np.float32)


@pytest.fixture
def publish(tmp_path: Path) -> Publish:
    """A factory for folders with the concatenated features of the given streams."""

    def write(*streams: str, **flow: Any) -> Path:
        folder = tmp_path / "published"
        folder.mkdir()
        for seed, (name, frames) in enumerate(FRAMES.items()):
            given = {stream: torch.from_numpy(network_input(seed, frames, stream, **flow)) for stream in streams}
            embeddings = [Network(Settings(), PLANES[stream])(clips).numpy() for stream, clips in given.items()]
            np.save(folder / f"{name}.npy", np.concatenate(embeddings, axis=1))
        return folder

    return write


def test_features_of_flow_are_found(publish: Publish, videos: Path, weights: dict[str, Path], features: Run) -> None:
    result = run_match(features, publish("flow"), "--videos", videos, "--weights", weights["flow"])
    assert recipes(result["ranking"]) == ["moving, flow"]
    assert result["ranking"][0]["cosine"] == pytest.approx(1, abs=1e-5)
    assert result["impossible"] == {}


def test_suggested_command_includes_the_flow(
    publish: Publish, videos: Path, weights: dict[str, Path], features: Run
) -> None:
    command = run_match(features, publish("flow"), "--videos", videos, "--weights", weights["flow"])["command"]
    assert "features={flow: {backend: dis}, clips: {preset: moving, stream: flow, flow_weights: flow.pt}}" in command


@pytest.mark.slow
def test_each_half_of_two_streams_is_computed_with_its_weights(
    publish: Publish, videos: Path, weights: dict[str, Path], features: Run
) -> None:
    result = run_match(features, publish("rgb", "flow"), "--videos", videos, "--weights", *weights.values())
    assert sorted(recipes(result["ranking"])) == ["moving, flow (flow.pt)", "moving, rgb (rgb.pt)"]
    assert [each["cosine"] for each in result["ranking"]] == pytest.approx([1, 1], abs=1e-5)
    assert result["impossible"] == {}


@pytest.mark.slow
def test_duplicated_flow_component_is_named(
    publish: Publish, videos: Path, weights: dict[str, Path], features: Run
) -> None:
    folder = publish("flow", components="xx")
    result = run_match(features, folder, "--videos", videos, "--weights", weights["flow"], "-n", "1")
    assert result["ranking"][0]["cosine"] < 0.999
    assert recipes(result["changed"])[0] == "moving, flow, flow x in place of y"
    assert result["changed"][0]["cosine"] == pytest.approx(1, abs=1e-5)


@pytest.mark.slow
def test_flow_is_computed_as_far_as_the_clips_reach(
    publish: Publish, videos: Path, weights: dict[str, Path], features: Run, caplog: pytest.LogCaptureFixture
) -> None:
    words = ("--videos", videos, "--weights", weights["flow"], "-n", "2", "--clips", "3")
    with caplog.at_level(logging.INFO, "features"):
        result = run_match(features, publish("flow"), *words)
    assert result["ranking"][0]["cosine"] == pytest.approx(1, abs=1e-5)
    assert [line for line in caplog.messages if "flow for" in line] == [
        "a: computing dis flow for 49 frames",
        "b: computing dis flow for 49 frames",
    ]
