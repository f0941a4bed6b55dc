"""What a `script` without a layout reads: the features and two lists, with nothing that tells a test video's label."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np

from features.config.stages import ModelStage
from features.datasets.annotations.clip_labels import CLIP_FRAMES
from features.datasets.base import NORMAL
from features.exchange.export.artifacts import write_contents
from features.exchange.export.contents import ArtifactContents, read_contents
from features.exchange.export.trainers.jobs.run_library import RunLibrary
from features.extract.clips.imported import ClipImportRecipe
from features.models.base import Features
from features.pipeline.state.evaluation.scope import has_estimated_lengths
from features.pipeline.state.run import Run
from features.utils.files.atomic import make_folder, write_text
from features.utils.text.quoting import csv_line


def anonymous_name(source: str) -> str:
    """Name a video after its digest. In most benchmarks, its own name gives its label away."""
    return f"v{source[:12]}"


def export_unlabelled(run: Run, stage: ModelStage, videos: Sequence[Features], folder: Path) -> None:
    """Write each feature as `features export` does, and both lists. The order of all files follows the names."""
    library = RunLibrary(run, stage)
    named = {anonymous_name(video.source): video for video in videos}
    lengths = {name: video.frames for name, video in named.items()}
    hides_lengths = _lengths_tell_labels(run, stage)
    for kind in stage.reads:
        make_folder(folder / kind)
        for name, video in sorted(named.items()):
            with video.open(kind) as artifact:
                contents = read_contents(library, artifact)
                if kind == "clips" and hides_lengths:
                    contents = _with_whole_clips(contents)
                    lengths[name] = int(contents.table["stop"][-1])
                write_contents(contents, folder / kind / name, kind, "csv")
    _write_lists(run, stage, lengths, folder)


def _lengths_tell_labels(run: Run, stage: ModelStage) -> bool:
    """Return whether some lengths are estimated as whole clips. Often, only the abnormal videos' masks give others."""
    if "clips" not in stage.reads or run.stages.sampling.policy != "native":
        return False
    source = run.stages.feature(stage.reads["clips"]).backends[0]
    if not isinstance(source, ClipImportRecipe) or (source.layout, source.stride) != ("clips", CLIP_FRAMES):
        return False
    return has_estimated_lengths(run.videos.listed)


def _with_whole_clips(contents: ArtifactContents) -> ArtifactContents:
    """Give each row 16 frames, as those of a video with an estimated length have."""
    start = CLIP_FRAMES * np.arange(len(contents.table["start"]))
    spans = {"start": start, "stop": start + CLIP_FRAMES, "valid": np.full_like(start, CLIP_FRAMES)}
    return replace(contents, table={**contents.table, **spans})


def _write_lists(run: Run, stage: ModelStage, lengths: Mapping[str, int], folder: Path) -> None:
    train: set[str] = set()
    test: set[str] = set()
    for row in run.trained_on(stage).used:
        name = anonymous_name(run.videos.digests[row])
        if category := run.training_category(row):
            train.add(csv_line(name, lengths[name], int(category != NORMAL), category))
        else:
            test.add(csv_line(name, lengths[name]))
    make_folder(folder)
    write_text(folder / "train.csv", "\n".join(["video,frames,label,class", *sorted(train), ""]))
    write_text(folder / "test.csv", "\n".join(["video,frames", *sorted(test), ""]))
