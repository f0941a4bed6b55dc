"""`features match`: describing feature files, recomputing videos, ranking recipes and naming differences."""

import json
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from features.extract.clips.networks.base import WEIGHTS_FIELDS
from features.extract.clips.presets import PRESETS
from features.extract.clips.segments import l2_normalise, linspace_bounds, segment_means
from features.extract.feature import Machine
from features.forensics.clip_files import IndexedVideo
from features.forensics.match import BackendLoader, compute_first_clips
from features.forensics.match_flow import temporary_flow_cache
from features.forensics.match_recipes import (
    COMMON_CHANGES,
    CROP_CHANGES,
    FLOW_CHANGES,
    FRAME_CHANGES,
    GELU_CHANGE,
    JPEG_CHANGE,
    RGB_CHANGES,
    CandidateRecipe,
    recipe_variations,
)
from features.video.reading import make_index
from tests.forensics.results import recipes, run_match
from tests.forensics.small import FRAMES, write_frames, write_weights
from tests.support.commands import Run

pytestmark = [pytest.mark.integration, pytest.mark.usefixtures("small")]
Array = np.ndarray
Publish = Callable[..., Path]


@cache
def computed(videos: Path, weights: Path, changes: str) -> dict[str, Array]:
    """Compute the features of all videos with a preset and the overrides in `changes` (JSON)."""
    choice = {"preset": "ours", "stream": "rgb", "weights": weights.name, **json.loads(changes)}
    sources = {name: IndexedVideo(videos / name, make_index(videos / name)) for name in FRAMES}
    with temporary_flow_cache(Machine()) as kept:
        return compute_first_clips(
            CandidateRecipe("", choice, weights.parent), sources, BackendLoader(Machine()), None, kept
        )


@pytest.fixture
def publish(tmp_path: Path, videos: Path, weights: Path) -> Publish:
    """A factory for folders of precomputed features. `change` is applied to each video's features."""

    def write(change: Callable[[Array], Array] = lambda found: found, **choice: Any) -> Path:
        folder = tmp_path / "published"
        folder.mkdir()
        for name, found in computed(videos, weights, json.dumps(choice)).items():
            np.save(folder / f"{name}_i3d.npy", change(found))
        return folder

    return write


def test_correct_recipe_ranks_first(publish: Publish, videos: Path, weights: Path, features: Run) -> None:
    result = run_match(features, publish(), "--videos", videos, "--weights", weights)
    assert recipes(result["ranking"]) == ["ours", "theirs"]
    assert result["ranking"][0]["cosine"] == pytest.approx(1, abs=1e-6)
    assert result["ranking"][0]["norms"] == pytest.approx(1, abs=1e-4)
    assert result["ranking"][1]["cosine"] < 0.99
    assert result["changed"] == []
    assert result["impossible"] == {
        "one-view": "not possible, 1 crop",
        "wide": "not possible, 300-d",
        "lost": "needs a network that nobody has",
    }


def test_other_weights_are_diagnosed_without_a_search(
    publish: Publish, videos: Path, features: Run, tmp_path: Path
) -> None:
    wrong = write_weights(tmp_path / "wrong.pt", checkpoint=1)
    status, out, errors = features("match", str(publish()), "--videos", str(videos), "--weights", str(wrong))
    assert status == 0 and "channels do not correspond" in out
    assert errors.startswith("trying ours (1 of 2)") and "variations" not in errors


def test_suggested_command_names_the_recipe_and_its_weights(
    publish: Publish, videos: Path, weights: Path, features: Run
) -> None:
    command = run_match(features, publish(), "--videos", videos, "--weights", weights)["command"]
    assert command.startswith("snakemake --cores 1 --config dataset=folder")
    assert "features={clips: {preset: ours, stream: rgb, weights: small.pt}}" in command


@pytest.mark.parametrize(
    ("choice", "words"),
    [
        pytest.param({"mean": (0.0,) * 3, "std": (1.0,) * 3}, "values 0..255", marks=pytest.mark.slow),
        pytest.param({"mean": (0.0,) * 3, "std": (255.0,) * 3}, "values 0..1", marks=pytest.mark.slow),
        ({"mean": (123.675, 116.28, 103.53), "std": (58.395, 57.12, 57.375)}, "ImageNet's mean and std"),
        pytest.param({"colour": "bgr"}, "channels in the order BGR", marks=pytest.mark.slow),
        pytest.param({"crops": "centre-first"}, "crops in centre-first's order", marks=pytest.mark.slow),
        pytest.param({"fps": 30.0}, "30 frames per second", marks=pytest.mark.slow),
    ],
)
def test_changed_setting_is_named(
    choice: dict[str, Any], words: str, publish: Publish, videos: Path, weights: Path, features: Run
) -> None:
    result = run_match(features, publish(**choice), "--videos", videos, "--weights", weights, "-n", "1")
    assert result["ranking"][0]["cosine"] < 0.999
    assert words in recipes(result["changed"])[0]
    assert result["changed"][0]["cosine"] == pytest.approx(1, abs=1e-5)


def test_every_variation_applies_to_some_preset(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.undo()
    file = tmp_path / "weights.pt"
    for each in (file, tmp_path / "raft-sintel.pth"):
        each.write_bytes(b"only its digest is asked for")
    variations = set()
    for name, preset in ((name, preset) for name, preset in PRESETS.items() if not preset.missing):
        for stream in ("rgb", "flow") if "flow" in preset.view else ("rgb",):
            choice = {"preset": name, "stream": stream, WEIGHTS_FIELDS[stream]: file.name}
            choice |= preset.network if preset.backend == "clip" else {}
            variations |= {
                each.name.partition(", ")[2] for each in recipe_variations(CandidateRecipe(name, choice, tmp_path), 1)
            }
    assert variations == {
        *RGB_CHANGES,
        *FLOW_CHANGES,
        *COMMON_CHANGES,
        *FRAME_CHANGES,
        *CROP_CHANGES,
        GELU_CHANGE,
        JPEG_CHANGE,
    }


def test_the_checkpoint_is_found_among_several(
    publish: Publish, videos: Path, weights: Path, features: Run, tmp_path: Path
) -> None:
    other = write_weights(tmp_path / "other.pt", checkpoint=1)
    result = run_match(features, publish(), "--videos", videos, "--weights", other, weights)
    assert recipes(result["ranking"])[0] == "ours (small.pt)"
    assert result["ranking"][0]["cosine"] == pytest.approx(1, abs=1e-6)


def test_wrong_checkpoint_is_distinguished_from_different_input(
    publish: Publish, videos: Path, features: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("features.forensics.match.SEARCH_ROUNDS", 0)
    other = write_weights(tmp_path / "other.pt", checkpoint=1)
    result = run_match(features, publish(), "--videos", videos, "--weights", other, "-n", "1")
    assert result["ranking"][0]["cosine"] < 0.9
    assert any("channels do not correspond" in output for output in result["videos"]["a"])


def test_segments_are_traced_to_recipe_and_rule(publish: Publish, videos: Path, weights: Path, features: Run) -> None:
    def averaged(found: Array) -> Array:
        return l2_normalise(segment_means(found, linspace_bounds(len(found), 32)))

    found = run_match(features, publish(averaged), "--videos", videos, "--weights", weights)
    assert found["ranking"][0]["recipe"] == "ours, segments by linspace"
    assert found["ranking"][0]["cosine"] == pytest.approx(1, abs=1e-6)
    assert found["command"].endswith("--layout segments")


def test_video_with_too_many_clips_is_reported(publish: Publish, videos: Path, weights: Path, features: Run) -> None:
    folder = publish()
    more = np.load(folder / "c_i3d.npy")
    np.save(folder / "c_i3d.npy", np.concatenate([more, more[-3:]]))
    result = run_match(features, folder, "--videos", videos)
    remark = result["videos"]["c"][0]
    assert remark.startswith("15 clips, 12 expected for 192 frames") and "re-timed by a factor of 1.25" in remark


def test_counts_and_values_are_described_without_weights(publish: Publish, videos: Path, features: Run) -> None:
    result = run_match(features, publish(), "--videos", videos)
    topics = {finding["topic"]: finding["said"] for finding in result["findings"]}
    assert topics["shape"] == "3 videos of 6 to 12 rows, 10 crops of 256 channels"
    assert topics["clips"] == "3 of 3 videos fit clips of 16 frames, tail 'drop' (ours, one-view, wide)"
    assert result["impossible"]["ours"] == "may fit, but needs weights; pass --weights FILE"


def test_frame_counts_can_replace_videos(publish: Publish, features: Run, tmp_path: Path) -> None:
    listed = tmp_path / "frames.txt"
    listed.write_text("a 100\nb,0,133\n")
    topics = {
        finding["topic"]: finding["said"] for finding in run_match(features, publish(), "--frames", listed)["findings"]
    }
    assert topics["clips"].startswith("2 of 2 videos fit clips of 16 frames, tail 'drop'")


def test_only_the_first_clips_of_some_videos_are_computed(
    publish: Publish, videos: Path, weights: Path, features: Run
) -> None:
    words = ("--videos", videos, "--weights", weights, "-n", "1", "--clips", "4")
    result = run_match(features, publish(), *words)
    assert result["findings"][0]["said"].startswith("1 video of 6 rows")
    assert result["ranking"][0]["cosine"] == pytest.approx(1, abs=1e-6)


def test_unreadable_weights_make_a_preset_impossible(
    publish: Publish, videos: Path, features: Run, tmp_path: Path
) -> None:
    (tmp_path / "broken.pt").write_bytes(b"no weights")
    result = run_match(features, publish(), "--videos", videos, "--weights", tmp_path / "broken.pt")
    assert result["ranking"] == []
    assert "is not a torch file that can be read safely" in result["impossible"]["ours"]


def test_unreadable_video_is_reported_and_skipped(
    publish: Publish, videos: Path, weights: Path, features: Run, tmp_path: Path
) -> None:
    folder = tmp_path / "videos"
    folder.mkdir()
    (folder / "a.mp4").write_bytes(b"no video")
    (folder / "b").symlink_to(videos / "b")
    result = run_match(features, publish(), "--videos", folder, "--weights", weights)
    assert result["ranking"][0]["cosine"] == pytest.approx(1, abs=1e-6)
    assert "a.mp4" in result["videos"]["a"][0]


def test_too_short_video_is_skipped_with_a_warning(
    videos: Path, weights: Path, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    write_frames(tmp_path / "short", 0, 5)
    attempt = CandidateRecipe("", {"preset": "ours", "stream": "rgb", "weights": weights.name}, weights.parent)
    sources = {path.name: IndexedVideo(path, make_index(path)) for path in (tmp_path / "short", videos / "a")}
    with temporary_flow_cache(Machine()) as kept:
        assert list(compute_first_clips(attempt, sources, BackendLoader(Machine()), 1, kept)) == ["a"]
    assert "skipping short" in caplog.text


def test_the_text_begins_with_the_ranking(publish: Publish, videos: Path, weights: Path, features: Run) -> None:
    code, out, _ = features("match", publish(), "--videos", videos, "--weights", weights)
    assert code == 0
    first, *_, last = out.splitlines()
    assert first.startswith("ours 1.000 | theirs 0.")
    assert first.endswith("one-view: not possible, 1 crop | wide: not possible, 300-d")
    assert last.startswith("for all videos: snakemake")


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["nowhere"], "nowhere does not exist; pass a folder or file of precomputed clip features"),
        (["{published}", "--weights", "x.pt"], "also pass --videos DIR"),
        (["{published}", "--videos", "{empty}"], "has no clip features for any video in"),
        (["{published}", "--frames", "{published}/a_i3d.npy"], "is not a valid list of frames"),
    ],
)
def test_errors_are_one_line(words: list[str], message: str, publish: Publish, features: Run, tmp_path: Path) -> None:
    (tmp_path / "empty").mkdir()
    folder = publish()
    code, _, err = features("match", *(word.format(published=folder, empty=tmp_path / "empty") for word in words))
    assert code == 2
    assert message in err
    assert err.count("\n") == 1
