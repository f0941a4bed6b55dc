"""Window scores, frame scores and labels against the reference code with its pretrained checkpoints."""

from collections.abc import Mapping
from pathlib import Path

import numpy as np
import pytest

from features.datasets.keypoints import to_openpose18
from features.datasets.people import People
from features.evaluate.protocols import PROTOCOLS
from features.models.stgnf.model import fill_empty_frames, score_persons, window_scores
from features.models.stgnf.network import NormalisingFlow
from features.models.stgnf.recipe import StgnfRecipe
from features.models.stgnf.samples import label_windows
from features.models.stgnf.tracks import split_into_tracks
from features.models.stgnf.weights import read_checkpoint
from features.models.stgnf.windows import PublishedRule
from tests.models.stgnf.golden import HERE, arrays, clips

SHANGHAITECH, SUPERVISED = "ShanghaiTech_85_9.tar", "UBnormal_supervised_79_2.tar"


def recipe_of(clip: str, settings: Mapping[str, float]) -> StgnfRecipe:
    order = "string" if "0904" in clip else "integer"
    return StgnfRecipe(windows="published", fill=False, frame_order=order, **settings)


@pytest.mark.integration
@pytest.mark.shared
@pytest.mark.parametrize(
    ("golden", "weights", "archive", "below"),
    [
        ("synthetic_shanghaitech", SHANGHAITECH, "syn_inputs.zip", "pose/"),
        ("synthetic_ubnormal_sup", SUPERVISED, "syn_inputs.zip", "pose/"),
        ("synthetic_ubnormal_unsup", "UBnormal_unsupervised_71_8.tar", "syn_inputs.zip", "pose/"),
        ("real_shanghaitech", SHANGHAITECH, "real_inputs.zip", "pose/"),
        ("synthetic_ubnormal_pipeline", SUPERVISED, "ubn_inputs.zip", "pose/test/"),
        ("synthetic_aihub_pipeline", SHANGHAITECH, "aihub_inputs.zip", "pose/test/"),
    ],
)
def test_scores_match_the_reference(shared: Path, golden: str, weights: str, archive: str, below: str) -> None:
    folder = shared / "golden/stgnf"
    expected, videos = arrays(f"{golden}.npz", folder), clips(archive, below, folder)
    checkpoint = read_checkpoint(shared / "weights/stgnf" / weights)
    flow = NormalisingFlow(int(checkpoint.settings["seg_len"]))
    flow.load(checkpoint.parameters)
    flow.eval()
    windows = [window_bits(flow, video, recipe_of(clip, checkpoint.settings)) for clip, video in videos.items()]
    # After eight float32 flow steps, different summation orders differ by 2e-4 bits.
    np.testing.assert_allclose(-np.concatenate(windows), expected["loglik_bits"], atol=2e-4)
    lengths = expected.get("frame_counts", np.full(len(videos), 60)).tolist()
    raw = [
        score_persons(flow, split_into_tracks(video), 480, recipe_of(clip, checkpoint.settings)).frames(length)
        for (clip, video), length in zip(videos.items(), lengths, strict=True)
    ]
    filled, _ = fill_empty_frames(raw)
    np.testing.assert_allclose(-np.concatenate(filled), expected["frame_raw"], atol=2e-4)
    smooth = PROTOCOLS["stgnf-per-video"].apply(dict(zip(videos, filled, strict=True)))
    np.testing.assert_allclose(-np.concatenate(list(smooth.values())), expected["frame_smoothed"], atol=1e-4)


def window_bits(flow: NormalisingFlow, video: People, recipe: StgnfRecipe) -> np.ndarray:
    rule = PublishedRule(recipe.fill, recipe.frame_order)
    joints = np.concatenate([rule.cut(person, recipe.seg_len, 1).joints for person in split_into_tracks(video)])
    return window_scores(flow, rule.normalised(joints, 480), recipe.R)


# Masks of the golden clips: each object's column range (in rows 100 to 419), and when each is abnormal.
OBJECTS = ((200, 420, 1), (420, 620, 2), (620, 856, 3))
ABNORMAL = {"scene_1": [(1, 10, 30)], "scene_2": [(2, 0, 25), (3, 5, 40)]}


def joints_on_abnormal_objects(video: People, tracks: list[tuple[int, int, int]]) -> np.ndarray:
    pixels = np.floor(to_openpose18(video.keypoints)[..., :2]).astype(int).clip(0, [855, 479])
    x, y = pixels[..., 0], pixels[..., 1]
    held = sum(number * ((x >= left) & (x < right) & (y >= 100) & (y < 420)) for left, right, number in OBJECTS)
    counts = np.zeros(len(video), np.int64)
    for number, start, end in tracks:
        now = (video.frames >= start) & (video.frames < end)
        counts += now * (held == number).sum(axis=1)
    return counts


def test_abnormal_windows_are_labelled_and_the_reference_misses_some() -> None:
    """The reference code looks up a frame's persons with per-clip window indices in the windows of all clips."""
    expected = arrays("synthetic_ubnormal_pipeline.npz")["train_labels"]
    normal = windows_of(clips("ubn_inputs.zip", "pose/train/"))
    abnormal = windows_of(clips("ubn_inputs.zip", "pose/abnormal_train/"))
    ours = np.concatenate([labels for *_, labels in abnormal])
    everyone = np.concatenate([ids for ids, *_ in abnormal])
    theirs = np.concatenate([reference_labels(*clip, everyone) for clip in abnormal])
    np.testing.assert_array_equal(np.concatenate([np.ones(sum(len(ids) for ids, *_ in normal)), theirs]), expected)
    assert (ours <= theirs).all() and (ours < theirs).sum() == MISSED_WINDOWS


MISSED_WINDOWS = 4


def windows_of(videos: Mapping[str, People]) -> list[tuple[np.ndarray, np.ndarray, np.ndarray]]:
    """Return the person, start and label of each window, per clip."""
    per_clip = []
    for name, video in videos.items():
        tracks = next((tracks for scene, tracks in ABNORMAL.items() if f"abnormal_{scene}_" in name), [])
        counts = joints_on_abnormal_objects(video, tracks)
        people = split_into_tracks(video)
        cuts = [PublishedRule().cut(person, 16, 6) for person in people]
        ids = np.concatenate([np.full(len(cut), person.id) for person, cut in zip(people, cuts, strict=True)])
        labels = np.concatenate([label_windows(cut, counts, 9) for cut in cuts])
        per_clip.append((ids, np.concatenate([cut.starts for cut in cuts]), labels))
    return per_clip


def reference_labels(ids: np.ndarray, starts: np.ndarray, labels: np.ndarray, everyone: np.ndarray) -> np.ndarray:
    looked_up = [set(everyone[np.flatnonzero(starts == start)]) for start in starts]
    return np.array(
        [label if person in persons else 1 for label, person, persons in zip(labels, ids, looked_up, strict=True)]
    )


def test_golden_folder_names_its_source() -> None:
    assert "STG-NF" in (HERE / "README.md").read_text(encoding="utf-8")
