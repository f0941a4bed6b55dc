"""The plan and the disk space check know the size of an export, which is not that of the compressed artifacts."""

from pathlib import Path

import pytest

from features.errors import NoSpace
from features.pipeline.dry_run.summary import full_summary
from features.pipeline.estimates import sizes
from features.pipeline.planning.planner import draft_plan
from features.pipeline.planning.run_loader import open_run
from features.utils.text.formatting import format_size
from tests.programs.project import EVENTS, OWN
from tests.support.lab import do, write_video

pytestmark = pytest.mark.integration
FRAMES = {"features": {"frames": "jpeg"}, "models": [OWN | {"inputs": ["frames"]}]}
FRAME_BYTES = len(EVENTS) * 48 * 64 * 48 * 3


def estimate(project, **changes):
    (size,) = sizes.work_folder_bytes(open_run(project.config(**changes))).values()
    return size


def export(project, **changes):
    """Write the exports of stored features, and return their size."""
    plan = project.plan(**changes)
    for rule in ("survey", "export"):
        for batch in plan.batches[rule]:
            do(plan, rule, batch.id)
    return sum(path.stat().st_size for path in Path("work/exports").rglob("[!.]*") if path.is_file())


@pytest.mark.parametrize(
    ("kind", "features"),
    [
        ("frames", {"frames": "jpeg"}),
        ("frames", {"frames": {"preset": "lossless", "every": 2, "max_side": 32}}),
        ("flow", {"flow": "dis"}),
        ("motion", {"motion": {"backend": "dis", "thumbnails": 32}}),
        ("cells", {"flow": "dis", "cells": {"size": 8}}),
    ],
)
def test_the_size_is_known_before_the_videos_are_indexed(project, kind, features):
    changes = {"features": features, "models": [OWN | {"inputs": [kind]}]}
    before = estimate(project, **changes)
    project.run(features=features, models=[])
    stored = estimate(project, **changes)
    actual = export(project, **changes)
    assert (before, stored) == (pytest.approx(actual, rel=0.1), pytest.approx(actual, rel=0.02))


def test_stored_features_give_the_shape_that_their_recipe_does_not_know(project):
    Path("embed.py").write_text("def embed(clips):\n    return clips.reshape(len(clips), -1)[:, :20_000] / 255\n")
    project.run(models=[])
    assert estimate(project, models=[OWN]) == pytest.approx(export(project, models=[OWN]), rel=0.02)


@pytest.mark.parametrize("layout", ["lbrspr", "hf2vad"])
def test_a_layout_of_cubes(project, layout):
    features = {"flow": {"backend": "dis", "pairing": layout}, "boxes": "motion", "cubes": layout}
    for seed, video in enumerate(EVENTS):
        write_video(project.videos / f"{video}.mp4", frames=12, seed=seed)
    project.label({"test/fall": (8, 11)})
    project.run(models=[], features=features)
    changes = {"features": features, "models": [OWN | {"layout": layout}]}
    assert estimate(project, **changes) == pytest.approx(export(project, **changes), rel=0.2)


def test_the_plan_prints_the_size_that_the_check_uses(project, monkeypatch):
    draft = draft_plan(project.config(**FRAMES), 1)
    needed = FRAME_BYTES + draft.forecast.stored_bytes("frames")
    lines = full_summary(draft.forecast, []).splitlines()
    assert any(line.startswith(f"{format_size(needed)} needed, ") for line in lines)
    assert f"training my method needs an export of about {format_size(FRAME_BYTES)} in {Path.cwd()}/work" in lines

    monkeypatch.setattr(sizes, "free_bytes", lambda folder: FRAME_BYTES)
    sizes.check_disk_space(draft.run)
    monkeypatch.setattr(sizes, "free_bytes", lambda folder: FRAME_BYTES - 1)
    with pytest.raises(NoSpace, match="needs an export of about 2 MB"):
        sizes.check_disk_space(draft.run)
