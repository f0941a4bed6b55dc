"""`features match` on CLIP features: row counts, then presets, then a greedy search by relative L2 error."""

from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch

from features.extract.clips import image_text
from features.extract.feature import Machine
from features.forensics.clip_files import IndexedVideo
from features.forensics.compare.clips import ClipSet
from features.forensics.match import BackendLoader, MatchResult, compute_first_clips, match_recipe, relative_error
from features.forensics.match_flow import temporary_flow_cache
from features.forensics.match_recipes import CandidateRecipe
from features.video.reading import make_index
from tests.forensics.small import write_frames

FRAMES = 70


@pytest.fixture(autouse=True)
def small(monkeypatch: pytest.MonkeyPatch) -> None:
    """Replace CLIP with a small network."""

    def network(_: str) -> Any:
        vision = {"layers": 1, "width": 32, "patch_size": 32, "image_size": 224, "head_width": 16}
        return image_text.import_open_clip().CLIP(
            512, vision, {"width": 16, "heads": 2, "layers": 1, "context_length": 8}
        )

    monkeypatch.setattr(image_text, "build_clip", network)


@pytest.fixture
def video(tmp_path: Path) -> IndexedVideo:
    folder = write_frames(tmp_path / "film", 0, FRAMES)
    return IndexedVideo(folder, make_index(folder))


@pytest.fixture
def weights(tmp_path: Path) -> Path:
    torch.manual_seed(0)
    torch.save(image_text.build_clip("").state_dict(), tmp_path / "clip.pt")
    return tmp_path / "clip.pt"


def precompute(video: IndexedVideo, weights: Path, preset: str, **changes: Any) -> np.ndarray:
    """Compute features (clips, crops, 512) with a modified preset, rounded to half precision like VadCLIP's."""
    attempt = CandidateRecipe(
        "", {"preset": preset, "stream": "rgb", "weights": weights.name, **changes}, weights.parent
    )
    with temporary_flow_cache(Machine()) as kept:
        values = compute_first_clips(attempt, {"v": video}, BackendLoader(Machine()), None, kept)["v"]
    return values.astype(np.float16).astype(np.float32)


def run_match(video: IndexedVideo, weights: Path, features: np.ndarray) -> MatchResult:
    return match_recipe({"v": ClipSet("v", features)}, {"v": video}, [weights], Machine(), 4)


@pytest.mark.integration
def test_row_count_excludes_presets_and_the_recipe_is_found(video: IndexedVideo, weights: Path) -> None:
    result = run_match(video, weights, precompute(video, weights, "vadclip")[:, [6]])
    best, *others = result.ranking
    assert best.name == "vadclip" and best.found and best.apart < 1e-3 and not result.changed
    assert {each.name for each in others} == {"cliptsa"} and not others[0].found
    assert result.impossible["lagovad"] == "not possible, 9 rows for 70 frames, but v has 4"
    assert result.impossible["anomalyclip"].startswith("not possible, 70 rows")


@pytest.mark.slow
def test_changes_are_found_one_after_the_other(
    video: IndexedVideo, weights: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("features.forensics.match.SEARCH_CLIPS", 2)
    resize = {"rule": "exact", "size": (256, 340), "filter": "cv2-bilinear"}
    result = run_match(video, weights, precompute(video, weights, "vadclip", shown=(7,), resize=resize))
    assert not result.ranking[0].found
    best = result.changed[0]
    assert best.found and {"frame 7 of each clip", "squeezed to 340x256"} < {*best.name.split(", ")}


@pytest.mark.integration
def test_unusual_row_count_determines_the_clip_length(video: IndexedVideo, weights: Path) -> None:
    every = {"length": 64, "stride": 64, "shown": (0,)}
    result = run_match(video, weights, precompute(video, weights, "cliptsa", **every))
    assert result.ranking[0].name.endswith("clips of 64 frames, tail 'drop'") and result.ranking[0].found


def test_relative_error_ignores_normalisation_and_a_known_factor() -> None:
    features = np.random.default_rng(0).normal(size=(5, 1, 8))
    unit = features / np.linalg.norm(features, axis=-1, keepdims=True)
    assert relative_error(features, unit) < 1e-9 and relative_error(features, 100 * features) < 1e-9
    assert relative_error(features, 1.1 * features) == pytest.approx(1 - 1 / 1.1)
