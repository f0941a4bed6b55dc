"""The plan of one run: one file that the main process writes and every job reads.

The file is a zip archive. `plan.json` holds what every job needs, `videos/<n>.json` the data set in parts of a thousand
videos, and `batches/<rule>/<id>.json` the rows of one batch. A job reads its own batch and the parts with its videos.
So it starts in the same time for any number of videos.
"""

import hashlib
import json
import os
import secrets
import zipfile
from collections.abc import Mapping, Sequence
from dataclasses import astuple, dataclass, field
from datetime import UTC, datetime
from functools import cached_property
from pathlib import Path
from typing import Any

import numpy as np

from features.cluster.resources import MAX_BATCH_CORES
from features.config.schema import Config, read_config
from features.config.stages import Stages
from features.datasets.base import Annotation, Recording, Split, Video
from features.datasets.discovery.videos import NO_MEDIA
from features.errors import ConfigError
from features.utils.atomic import make_folder, written

PART = 1000
# The environment variable that names the plan's folder to the jobs, on this machine or another.
PLAN_VARIABLE = "FEATURES_PLAN"


@dataclass(frozen=True)
class Batch:
    """Some videos that one job works on for one rule.

    id        digest of the members (12 hex digits)
    name      its videos, in words; of a step over all videos, what it makes, e.g. a model's label
    group     number of the group of videos
    videos    number of videos
    frames    number of their frames, 0 if not yet known
    seconds   estimated time of the job
    input_groups  of a step over many videos, the groups that hold its videos; None means all groups
    frame_cost    seconds per frame by the cost model, before measurements correct it
    extra_memory  megabytes that its largest frames need beyond the feature's usual request
    """

    id: str
    name: str
    group: int
    videos: int
    frames: int
    seconds: float
    input_groups: Sequence[int] | None = None
    frame_cost: float = 0.0
    extra_memory: int = 0


@dataclass(frozen=True)
class Plan:
    """What one run computes. Each plan has a new `folder`, so the receipts in it are never old.

    dataset   full name of the data set, e.g. `ucsdped2`; some recipes have settings for it
    frozen    the recipes of all features and models; see `Stages.frozen`
    gpus      feature whose jobs use a GPU -> cores that keep it busy, 0 if that was never measured
    reads     rule -> the kinds of artifact that its jobs read
    batches   rule -> its batches; a step over all videos has one batch for each thing that it makes
    report    digest of what the report shows; the page holds it, so a page with other content is written again
    named     the config's name: its files and what the command line added
    devices   rule -> its device, for rules that run in a partition of their own; all others use the config's
    """

    folder: Path
    config: Config
    dataset: str
    frozen: Mapping[str, Any]
    gpus: Mapping[str, int]
    reads: Mapping[str, Sequence[str]]
    batches: Mapping[str, Sequence[Batch]]
    report: str
    named: str = ""
    devices: Mapping[str, str] = field(default_factory=dict)

    def device(self, rule: str) -> str:
        """The device of a rule's jobs."""
        return self.devices.get(rule, self.config.device)

    @property
    def called(self) -> str:
        """The user's name for the data set."""
        return self.config.called(self.dataset)

    @cached_property
    def stages(self) -> Stages:
        """The recipes of all features and models. Raises ConfigError if the program has changed since the planning."""
        return Stages.unfrozen(self.frozen)

    def batch(self, rule: str, batch: str) -> Batch:
        """The batch with this id."""
        return self._by_id[rule, batch]

    @cached_property
    def _by_id(self) -> dict[tuple[str, str], Batch]:
        return {(rule, batch.id): batch for rule, batches in self.batches.items() for batch in batches}

    def members(self, rule: str, batch: str) -> dict[int, Video]:
        """Row in the data set -> video, for one batch. Raises ConfigError if the plan's folder was deleted."""
        with _opened(self.folder) as file:
            rows = json.loads(file.read(f"batches/{rule}/{batch}.json"))
            parts = {part: _part(file, part) for part in dict.fromkeys(row // PART for row in rows)}
        return {row: parts[row // PART][row % PART] for row in rows}

    def videos(self) -> list[Video]:
        """All videos of the data set, in order. Raises ConfigError if the plan's folder was deleted."""
        with _opened(self.folder) as file:
            parts = sum(name.startswith("videos/") for name in file.namelist())
            return [video for part in range(parts) for video in _part(file, part)]

    def spare_cores(self, rule: str, cores: int) -> int:
        """How many of all `cores` a batch should have, so that few long videos use them all.

        More than one only if there are fewer batches, and if threads change no number. It leaves one core to what
        cannot be divided and may be computed beside it, where that is sooner done.
        """
        batches = self.batches.get(rule, ())
        if rule == "report":  # which has no batches, and nothing beside it
            return cores
        if not 0 < len(batches) < cores or not self.stages.threaded(rule):
            return 1
        own = sum(batch.seconds for batch in batches)
        beside = sum(
            batch.seconds
            for name in self.stages.features
            if not (self.stages.threaded(name) or self._follows(name, rule) or self._follows(rule, name))
            for batch in self.batches.get(name, ())
        )
        every, fewer = (min(MAX_BATCH_CORES, max(1, usable // len(batches))) for usable in (cores, cores - 1))
        together = own / len(batches) / every + beside
        return every if together < max(own / len(batches) / fewer, beside) else fewer

    def _follows(self, rule: str, other: str) -> bool:
        """Whether the batches of a feature wait for those of another one."""
        return any(read == other or self._follows(read, other) for read in self.reads.get(rule, ()))

    def receipt(self, rule: str, batch: str) -> Path:
        """The path of a batch's receipt."""
        return receipt_path(self.folder, rule, batch)


def receipt_path(folder: Path, rule: str, batch: str) -> Path:
    """The path of a batch's receipt in a plan's folder."""
    return folder / "receipts" / rule / f"{batch}.json"


def batch_id(rule: str, ids: Sequence[str]) -> str:
    """The id of a batch: a digest of its videos. An unchanged batch has the same id in the next plan."""
    return hashlib.sha256("\0".join([rule, *ids]).encode("utf-8", "surrogateescape")).hexdigest()[:12]


def new_folder(work: Path) -> Path:
    """Make a new plan folder in the work folder. Its name begins with the time, so the last one is the newest."""
    return create_folder(work, folder_path(work))


def folder_path(work: Path) -> Path:
    """A path for a new plan folder. Nothing is created."""
    stamp = datetime.now(UTC).strftime("%Y%m%dT%H%M%S.%f")
    return work / "plans" / f"{stamp}-{secrets.token_hex(3)}"


def create_folder(work: Path, folder: Path) -> Path:
    """Create a plan folder, and mark the work folder so that its previews are never listed as input videos."""
    make_folder(folder)
    make_folder(work)
    if not (work / NO_MEDIA).exists():  # another user's marker cannot be touched
        (work / NO_MEDIA).touch()
    return folder


def freeze(plan: Plan, videos: Sequence[Video], members: Mapping[tuple[str, str], Sequence[int] | np.ndarray]) -> None:
    """Write the plan file, completely or not at all. `members` are rows of `videos`."""
    with (
        written(plan.folder / "plan.zip") as partial,
        zipfile.ZipFile(partial, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as file,
    ):
        # Python's JSON keeps file names that are not valid Unicode.
        file.writestr("plan.json", json.dumps(_header(plan), default=os.fspath))
        for part in range(0, len(videos), PART):
            file.writestr(f"videos/{part // PART}.json", json.dumps(_rows(videos[part : part + PART])))
        for (rule, batch), rows in members.items():
            file.writestr(f"batches/{rule}/{batch}.json", json.dumps(rows, default=np.ndarray.tolist))


def load(folder: Path) -> Plan:
    """Read the plan in a folder.

    Raises ConfigError if there is none: the folder was deleted while a run still needed it.
    """
    with _opened(folder) as file:
        header = json.loads(file.read("plan.json"))
    return Plan(
        folder=folder,
        config=read_config(header["config"], typed=False),
        dataset=header["dataset"],
        frozen=header["frozen"],
        gpus=header["gpus"],
        reads=header["reads"],
        batches={rule: [Batch(*row) for row in rows] for rule, rows in header["batches"].items()},
        report=header["report"],
        named=header["named"],
        devices=header.get("devices", {}),
    )


def _opened(folder: Path) -> zipfile.ZipFile:
    try:
        return zipfile.ZipFile(folder / "plan.zip")
    except (FileNotFoundError, zipfile.BadZipFile):
        raise ConfigError(f"no plan in {folder}; start snakemake again, it makes a new one") from None


def _header(plan: Plan) -> dict[str, Any]:
    rows = {rule: [astuple(batch) for batch in batches] for rule, batches in plan.batches.items()}
    return {
        "config": plan.config.model_dump(),
        "dataset": plan.dataset,
        "frozen": plan.frozen,
        "gpus": dict(plan.gpus),
        "reads": {rule: list(kinds) for rule, kinds in plan.reads.items()},
        "batches": rows,
        "report": plan.report,
        "named": plan.named,
        "devices": dict(plan.devices),
    }


def _rows(videos: Sequence[Video]) -> list[list[Any]]:
    return [_row(video) for video in videos]


def _row(video: Video) -> list[Any]:
    """A video as a list. Most videos have only an id, a path and a split."""
    row: list[Any] = [video.id, str(video.path), video.split]
    if video.files or video.recording or video.annotation or video.truth or video.camera or video.began:
        row.append({role: os.fspath(path) for role, path in video.files.items()})
        row.append(astuple(video.recording) if video.recording else None)
        row.append(astuple(video.annotation) if video.annotation else None)
        row += [video.truth, video.camera, video.began]
    return row


def _part(file: zipfile.ZipFile, part: int) -> list[Video]:
    return [_video(*row) for row in json.loads(file.read(f"videos/{part}.json"))]


def _video(
    video_id: str,
    path: str,
    split: Split,
    files: Mapping[str, str] | None = None,
    recording: Sequence[Any] | None = None,
    annotation: Sequence[Any] | None = None,
    truth: str = "",
    camera: str = "",
    began: str = "",
) -> Video:
    published = {role: Path(name) for role, name in (files or {}).items()}
    recorded = Recording(*recording) if recording else None
    annotated = _annotation(*annotation) if annotation else None
    return Video(video_id, Path(path), split, published, recorded, annotated, truth=truth, camera=camera, began=began)


def _annotation(category: str, runs: Sequence[Sequence[int]] | None) -> Annotation:
    return Annotation(category, None if runs is None else tuple((first, after) for first, after in runs))
