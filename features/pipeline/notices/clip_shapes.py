"""Imported clip features whose shape differs between videos, as after an incomplete download."""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace

from features.datasets.base import Video, files_of
from features.datasets.clip_formats.npy import CROP_COUNTS
from features.evaluate.baselines.catalogue import BASELINES, smoothed_name
from features.evaluate.caveats import unequal_shapes
from features.evaluate.evaluation import Evaluation
from features.evaluate.result_cache import ResultCache
from features.extract.clips.table import FEATURES
from features.pipeline.state.evaluation.key import resolve_evaluation, select_evaluated_videos
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from features.utils.text.formatting import format_count

Shape = tuple[int, int]  # crops, channels
MAX_NAMED_VIDEOS = 5


def shape_warnings(run: Run, most: int | None = MAX_NAMED_VIDEOS) -> list[str]:
    """Name the `most` first videos of each imported feature that differ from the rest, and any split that does."""
    lines = []
    for name, shapes in _imported_shapes(run).items():
        usual, odd = _usual_shapes(run, shapes), _odd_rows(run, shapes)
        role = run.stages.feature(name).roles[0]
        lines += [
            f"Unequal {name}: {_describe_video(run.videos[row], role, shapes[row], usual[run.videos[row].split])}."
            for row in odd[:most]
        ]
        if more := len(odd) - len(odd[:most]):
            lines.append(f"Unequal {name}: {format_count(more, 'more video')}; 'features import clips' lists all.")
        if len({*usual.values()}) > 1:
            counts = " and ".join(f"{format_count(crops, 'crop')} in {split}" for split, (crops, _) in usual.items())
            lines.append(f"Crops by split: the videos' {name} have {counts}.")
    return lines


def with_shape_caveats(run: Run, evaluation: Evaluation) -> Evaluation:
    """Add a caveat to each result that reads videos of unequal shapes, unless it has it already."""
    unequal = {name: shapes for name, shapes in _imported_shapes(run).items() if len({*shapes.values()}) > 1}
    if not unequal:
        return evaluation
    # Only a system's own videos are compared, since the evaluation's key covers no others.
    caveats = {}
    for system, (names, used) in _inputs_of_systems(run).items():
        own = ({row: unequal[name][row] for row in used & unequal[name].keys()} for name in unequal.keys() & names)
        caveats[system] = unequal_shapes(len({row for shapes in own for row in _odd_rows(run, shapes)}))
    rows = (
        replace(row, caveats=(*dict.fromkeys([*row.caveats, *caveats.get(row.system, ())]),)) for row in evaluation.rows
    )
    return replace(evaluation, rows=tuple(rows))


def _inputs_of_systems(run: Run) -> dict[str, tuple[Collection[str], set[int]]]:
    """Return model or baseline -> the features that it reads, and the rows of its training and evaluated videos."""
    stages = run.stages
    evaluated = {*select_evaluated_videos(resolve_evaluation(run.config, stages, run.videos.listed), run).used}
    smoothings = [smoothing.name for stage in stages.models if (smoothing := stage.recipe.smoothing)]
    inputs: dict[str, tuple[Collection[str], set[int]]] = {
        name: (baseline.reads, evaluated)
        for plain, baseline in BASELINES.items()
        for name in (plain, *(smoothed_name(plain, each) for each in smoothings))
    }
    for stage in stages.models:
        trained = (ModelData(run, each).trained_on.used for each in stages.members(stage))
        inputs[stage.label] = stages.model_features(stage), evaluated.union(*trained)
    return inputs


def _imported_shapes(run: Run) -> dict[str, dict[int, Shape]]:
    """Return feature -> row -> shape, for the stored artifacts of imported clip features."""
    shapes = {}
    for name, recipe in run.stages.features.items():
        if recipe.kind == "clips" and recipe.roles and (rows := run.present[name].nonzero()[0].tolist()):
            shapes[name] = dict(zip(rows, _read_shapes(run, [run.keys[name][row] for row in rows]), strict=True))
    return shapes


def _read_shapes(run: Run, keys: Sequence[str]) -> list[Shape]:
    """Read the artifacts' shapes. They are cached, or each edit of a model would open all of them again."""

    def read(key: str) -> Shape:
        with run.store.open("clips", key) as artifact:
            _, crops, channels = artifact[FEATURES].shape
        return crops, channels

    cache = ResultCache(run.config.work / "metrics", list[Shape])
    return cache.call(lambda listed: [*map(read, listed)], keys)


def _odd_rows(run: Run, shapes: Mapping[int, Shape]) -> list[int]:
    usual = _usual_shapes(run, shapes)
    return [row for row, shape in shapes.items() if shape != usual[run.videos[row].split]]


def _usual_shapes(run: Run, shapes: Mapping[int, Shape]) -> dict[str, Shape]:
    """Return split -> the shape that its videos should have: the most common one of the dataset.

    A split may have another standard number of crops: ten for training and one for testing is a published protocol.
    """
    by_split: dict[str, list[Shape]] = defaultdict(list)
    for row, shape in shapes.items():
        by_split[run.videos[row].split].append(shape)
    usual = {}
    for split, of_split in by_split.items():
        own, overall = _most_common(of_split), _most_common(shapes.values())
        usual[split] = own if own[0] in CROP_COUNTS and own[1] == overall[1] else overall
    return usual


def _most_common(shapes: Iterable[Shape]) -> Shape:
    """Return the most common shape; in a tie the largest, since files are more often lost than added."""
    counts = Counter(shapes)
    return max(counts, key=lambda shape: (counts[shape], shape))


def _describe_video(video: Video, role: str, shape: Shape, usual: Shape) -> str:
    """Describe how a video differs, with its first missing file if it has one file per crop."""
    (crops, channels), files = shape, files_of(video.files, role)
    advice = "check that its files are complete and from the same release"
    if channels != usual[1]:
        return f"{video.id} has {format_count(channels, 'channel')} instead of {usual[1]:,}; {advice}"
    if len(files) == crops < usual[0] and (last := re.fullmatch(rf"(.+_){crops - 1}", files[-1].stem)):
        later = " and the files after it" if crops + 1 < usual[0] else ""
        advice = f"add {last[1]}{crops}{files[-1].suffix}{later}"
    return f"{video.id} has {format_count(crops, 'crop')} instead of {usual[0]}; {advice}"
