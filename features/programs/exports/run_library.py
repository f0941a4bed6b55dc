"""A `Library` of one model's inputs. The store's names may belong to a later run, and have only the first variants."""

import json
from collections.abc import Collection, Mapping
from functools import cached_property
from typing import Any

from features.datasets.base import Dataset
from features.datasets.limit import limited_videos
from features.errors import DatasetError, NotStored
from features.pipeline.state.dataset.ground_truth import video_metadata_json
from features.pipeline.state.training.model_data import ModelData
from features.store.artifact import Artifact
from features.store.layout import kind_of
from features.store.library import Library
from features.store.lookup.video_metadata import DatasetMetadata


class RunLibrary(Library):
    """Answers an export's questions with the keys that the model's key covers.

    `names` maps each kind that it offers to a feature. By default, those are the model's inputs.
    """

    def __init__(self, data: ModelData, names: Mapping[str, str] | None = None) -> None:
        run = data.run
        super().__init__(run.store)
        self._run = run
        self._names = names or data.stage.reads
        self._rows = {run.videos[row].id: row for row in data.trained_on.used}
        self._rows |= {run.videos[row].id: row for row in data.validated_on.used}

    def source(self, dataset: str, video: str) -> str | None:
        """Return a video's digest."""
        return self._run.videos.digests[self._rows[video]] if video in self._rows else None

    def kinds(self, dataset: str) -> list[str]:
        """List the model's inputs."""
        return list(self._names)

    def read(self, dataset: str, video: str, kind: str, recipe: str | Mapping[str, Any] | None = None) -> Artifact:
        """Open the model's variant of a feature."""
        if video not in self._rows or kind not in self._names:
            raise NotStored(f"this run has no {kind} of {video}")
        return self._run.store.open(kind_of(kind), self._run.keys[self._names[kind]][self._rows[video]])

    def dataset(self, name: str, kinds: Collection[str] = ()) -> DatasetMetadata:
        """Return the metadata of the run's videos."""
        return self._metadata

    @cached_property
    def _metadata(self) -> DatasetMetadata:
        return DatasetMetadata(self._run.called, json.loads(video_metadata_json(self._run)))


def require_planned_videos(data: ModelData, dataset: Dataset) -> None:
    """Raise DatasetError if a video's split or labels differ from those in the key: exports list the dataset anew."""
    run = data.run
    listed = {video.id: video for video in limited_videos(dataset, run.config.limit)}
    for row in data.trained_on.used:
        name = run.videos[row].id
        if name not in listed or run.exported_fact(row, listed[name], dataset) != run.exported_facts[row]:
            raise DatasetError(f"the split or labels of {name} have changed since the run was planned; run again")
