"""What a `script` reads beside any layout: its inputs and two lists, with nothing that tells a test video's label."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from typing import Any

import numpy as np

from features.datasets.annotations.clip_labels import CLIP_FRAMES
from features.datasets.base import NORMAL
from features.exchange.export.artifacts import write_contents
from features.exchange.export.contents import ArtifactContents, read_contents
from features.exchange.trainers.clips.rtfm import RTFM_LAYOUT
from features.extract.clips.imported import ClipImportRecipe
from features.pipeline.state.evaluation.scope import has_estimated_lengths
from features.pipeline.state.run_model import RunRecipe
from features.pipeline.state.training.exports import ExportSize, SharedExport, Written
from features.pipeline.state.training.model_data import ModelData
from features.programs.exports.links import Links
from features.programs.exports.run_library import RunLibrary
from features.programs.exports.shared_files import STEM, clip_export
from features.programs.exports.validation_files import write_validation_files
from features.store.layout import kind_of
from features.utils.files.atomic import make_folder, write_text
from features.utils.text.quoting import csv_line


def anonymous_name(source: str) -> str:
    """Name a video after its digest. In most benchmarks, its own name gives its label away."""
    return f"v{source[:12]}"


def export_unlabelled(
    data: ModelData, folder: Path, links: Links, layout_names: Mapping[int, str] | None = None
) -> None:
    """Link to each input's files, and write the lists that a layout has not. The order of all files follows the names.

    `layout_names` maps the rows of a layout's videos to their names in it.
    """
    run = data.run
    assert isinstance(data.recipe, RunRecipe)
    validated = data.validated_on.used
    rows = [*data.trained_on.used, *validated]
    names = {row: anonymous_name(run.videos.digests[row]) for row in rows} | dict(layout_names or {})
    is_native = run.stages.sampling.policy == "native"  # then no video's index has to be read
    lengths = {row: int(run.videos.frames[row]) if is_native else run.frames(row) for row in rows}

    subfolders = {name: kind for kind, name in data.stage.reads.items()}
    for export in reversed(data.recipe._plain_exports(data)):  # so that the first input decides the lengths
        kind = subfolders[export.features[0]]
        for row in sorted(rows, key=names.__getitem__):
            files = export.files(row)
            suffixes = ["_features.npy"] if export.form == RTFM_LAYOUT.format.encoding else files.facts["suffixes"]
            links.add(files, [f"{folder}/{kind}/{names[row]}{suffix}" for suffix in suffixes])
            lengths[row] = files.facts.get("frames", lengths[row])

    _write_lists(data, names, lengths, folder)
    validation = {names[row]: row for row in validated}
    write_validation_files(data, validation, {names[row]: lengths[row] for row in validated}, folder)


def unlabelled_exports(
    data: ModelData, kinds: Sequence[str], revision: int, size: Callable[..., ExportSize]
) -> Iterator[SharedExport]:
    """Yield each feature as `features export` writes it. The array of clips is apart, since RTFM reads the same.

    `size` returns the estimate for the features that it is given.
    """
    run = data.run
    library = cache(lambda: RunLibrary(data))
    strides = _strides_that_hide_lengths(data) if kinds else {}

    def write(kind: str, row: int, folder: Path) -> Written:
        facts: dict[str, Any] = {}
        with library().read(run.called, run.videos[row].id, kind) as artifact:
            contents = read_contents(library(), artifact)
            if artifact.kind == "clips":
                contents = replace(contents, arrays={})
            if kind in strides:
                contents = _with_whole_clips(contents, strides[kind])
                facts["frames"] = int(contents.table["stop"][-1])
            files = list(write_contents(contents, folder / STEM, artifact.kind, "csv"))
        return Written(files, facts | {"suffixes": [file.name.removeprefix(STEM) for file in files]})

    for kind in dict.fromkeys(kinds):
        name = data.stage.feature(kind)
        if kind_of(kind) == "clips":
            form = f"whole-table{revision}" if kind in strides else f"table{revision}"
            yield SharedExport(run, (name,), form, partial(write, kind), size())
            yield clip_export(data, name, RTFM_LAYOUT, None, size(name))
        else:
            yield SharedExport(run, (name,), f"table{revision}", partial(write, kind), size(name))


def _strides_that_hide_lengths(data: ModelData) -> dict[str, int]:
    """Return input -> the stride of its imported clips, if some lengths are estimated as whole clips of 16 frames.

    Often, only the abnormal videos' masks give other lengths.
    """
    run = data.run
    sources = {kind: each for kind, name in data.stage.reads.items() for each in run.stages.feature(name).backends}
    imports = {kind: each for kind, each in sources.items() if isinstance(each, ClipImportRecipe)}
    strides = {kind: each.stride for kind, each in imports.items() if each.layout == "clips"}
    if CLIP_FRAMES not in strides.values() or run.stages.sampling.policy != "native":
        return {}
    return strides if has_estimated_lengths([run.videos[row] for row in data.training_rows]) else {}


def _with_whole_clips(contents: ArtifactContents, stride: int) -> ArtifactContents:
    """Give each row `stride` frames, as those of a video with an estimated length have."""
    start = stride * np.arange(len(contents.table["start"]))
    spans = {"start": start, "stop": start + stride, "valid": np.full_like(start, stride)}
    return replace(contents, table={**contents.table, **spans})


def _write_lists(data: ModelData, names: Mapping[int, str], lengths: Mapping[int, int], folder: Path) -> None:
    train: set[str] = set()
    test: set[str] = set()
    for row in data.trained_on.used:
        if category := data.run.training_category(row):
            train.add(csv_line(names[row], lengths[row], int(category != NORMAL), category))
        else:
            test.add(csv_line(names[row], lengths[row]))

    make_folder(folder)
    lists = {"train.csv": ["video,frames,label,class", *sorted(train)], "test.csv": ["video,frames", *sorted(test)]}
    for name, lines in lists.items():
        if not (folder / name).exists():  # a layout's own has the order of its scores
            write_text(folder / name, "\n".join([*lines, ""]))
