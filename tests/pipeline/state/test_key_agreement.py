"""A plan computes the keys of all videos at once, and a job those of one video. Both must give the same keys."""

from dataclasses import replace
from itertools import product
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from features.config.corrections import Timing
from features.config.keys import VideoFacts, feature_inputs, feature_keys, key_of, row_of
from features.config.resolve import resolve
from features.config.schema import read_config
from features.datasets.base import Video
from features.datasets.precomputed.boxes import video_input_digests
from features.pipeline.state.dataset.sources import NO_FILE_DIGEST
from features.pipeline.state.dataset.videos import RunVideos
from features.store.digest import digest

RATES = (25.0, 30 / 1.001, -30 / 1.001, -30.0, 0.0)  # negative with rounded timestamps; 0 if variable
CHAIN = {"flow": "dis", "poses": "import", "tracks": "bytetrack", "cubes": "lbrspr", "objects": {"look": "off"}}
NAMED_BOXES = {"backend": "import", "files": "boxes.npz"}
# Features -> the inputs, besides the source and other features, that must occur in some video's keys.
CASES: dict[str, tuple[dict[str, Any], set[str]]] = {
    "shared box file": ({**CHAIN, "boxes": "import"}, {"published boxes", "published poses", "gaps", "times"}),
    "boxes by name": ({**CHAIN, "frames": {"fps": 10}, "boxes": NAMED_BOXES}, {"clip", "gaps", "times"}),
    "several roles": ({"poses": "import", "person_labels": {}}, {"published masks", "published tracks"}),
    "variants": (
        {"frames": {"fps": 15, "codec": "jpeg"}, "boxes": ["motion", NAMED_BOXES], "tracks": {"of": "boxes"}},
        {"clip", "gaps", "times"},
    ),
    "clips": ({"clips": "import"}, {"published clips"}),
}


def every_kind_of_video(folder: Path, roles: tuple[str, ...]) -> RunVideos:
    """Return one video for each combination of frame rate, gap, pose file and name."""
    (folder / "usual.json").write_text('[{"keypoints": [' + "1, " * 50 + "1]}]")
    (folder / "halpe.json").write_text('[{"keypoints": [' + "1, " * 77 + "1]}]")  # earlier releases misread it
    kinds = list(product(RATES, (False, True), ("usual.json", "halpe.json", ""), ("test/a", "test/b")))
    listed = [Video(name, folder / "video.mp4", "test") for *_, name in kinds]
    files = {role: [NO_FILE_DIGEST] * len(kinds) for role in roles}
    for row, (_, _, file, _) in enumerate(kinds):
        if file:
            listed[row] = replace(listed[row], files=dict.fromkeys(roles, folder / file), before={"boxes": 8 * row})
            for role in roles:
                files[role][row] = digest(role, file)
    sources, sizes = [digest("video", row) for row in range(len(kinds))], np.full(len(kinds), 8)
    rates = np.array([rate for rate, *_ in kinds])
    gapped = {row for row, (_, has_gaps, *_) in enumerate(kinds) if has_gaps}
    return RunVideos(listed, sources, [""] * len(kinds), sizes, sizes, sizes, rates, files, gapped=gapped)


@pytest.mark.parametrize(("features", "expected_inputs"), CASES.values(), ids=CASES)
def test_a_plan_and_a_job_compute_the_same_keys(
    tmp_path: Path, features: dict[str, Any], expected_inputs: set[str]
) -> None:
    clips = product(("test/a", "b"), {"boxes": np.zeros((0, 4)), "offsets": np.zeros(9, int)}.items())
    np.savez(tmp_path / "boxes.npz", **{f"{clip}_{part}": array for clip, (part, array) in clips})
    stages = resolve(read_config({"features": features, "models": [], "weights": [tmp_path]}), "folder")
    videos, seen = every_kind_of_video(tmp_path, stages.roles), set[str]()
    planned = feature_keys(stages, videos.facts())
    for row, video in enumerate(videos):
        files = video_input_digests(video, {role: digests[row] for role, digests in videos.files.items()})
        timing = Timing(float(videos.rates[row]), row in videos.gapped)
        facts = VideoFacts.of_one(videos.digests[row], files, timing, video.id)
        keys = feature_keys(stages, facts)
        for name, recipe in stages.features.items():
            inputs = row_of(feature_inputs(stages, name, facts, keys), 0)
            assert keys[name] == [planned[name][row]] == [key_of(recipe, inputs)]
            seen.update(inputs)
    assert expected_inputs <= seen
    for _ in ("fills the cache", "reads it"):
        assert feature_keys(stages, videos.facts(tmp_path / "work")) == planned
