"""What a report shows, as plain records. Drawing the page opens no artifact and no store."""

from collections.abc import Mapping, Sequence
from dataclasses import InitVar, dataclass, field
from datetime import datetime, timedelta
from typing import Any

import numpy as np

from features.evaluate.evaluation import Evaluation, ProtocolInfo, Role, Row
from features.evaluate.metrics import Figure
from features.evaluate.moments import Unusual
from features.evaluate.scores import Threshold
from features.report.feature_data import FeatureSection

# Figures as programs gave them to a report until version 968d828. `ReportData` still takes them.


@dataclass(frozen=True)
class Protocol:
    """What the page says of a protocol."""

    name: str
    text: str
    published: bool = False
    defect: str = ""


@dataclass(frozen=True)
class Result:
    """The figures of one system under one protocol, from 0 to 1; None where undefined."""

    name: str
    is_baseline: bool
    protocol: str
    metrics: Mapping[str, float | None]
    notes: tuple[str, ...] = ()
    uses_labels: bool = False


def evaluation_of(protocols: Sequence[Protocol], results: Sequence[Result]) -> Evaluation:
    """The same as an evaluation."""
    return Evaluation(
        tuple(_row(result) for result in results),
        tuple(ProtocolInfo(each.name, 1, each.text, each.published, each.defect) for each in protocols),
    )


def _row(result: Result) -> Row:
    role: Role = "oracle" if result.uses_labels else "baseline" if result.is_baseline else "model"
    metrics = {name: Figure(value) for name, value in result.metrics.items()}
    return Row(result.name, role, result.protocol, metrics, notes=result.notes)


@dataclass(frozen=True)
class ModelInfo:
    """What the page says of a model besides its figures.

    family       equal for models that differ by their seed alone; "" for a model of its own
    untrained    the kinds of features that it reads and that a network with random weights made
    rule         the rule by which it cuts tracks into windows; "" if it notes none
    differences  in what that rule differs from others
    ground_truth  the features it depends on that are a synthetic dataset's ground truth
    """

    name: str
    family: str = ""
    untrained: tuple[str, ...] = ()
    rule: str = ""
    differences: tuple[str, ...] = ()
    ground_truth: tuple[str, ...] = ()


def family_of(unseeded: str, variants: Mapping[str, str]) -> str:
    """The family of a model, from its recipe without the seed and the variants of features that it works with."""
    return "/".join([unseeded, *variants.values()])


@dataclass(frozen=True)
class Film:
    """A film of a video, or of a moment in it. Paths are relative to the page.

    mp4      path of the film; "" if there is only the picture
    jpeg     path of the picture that is shown until the film plays
    seconds  how long the film is; `start` is the time of the picture in it
    """

    mp4: str
    jpeg: str
    height: int
    width: int
    seconds: float = 0.0
    start: float = 0.0


@dataclass(frozen=True)
class Timeline:
    """The scores of one person of a video.

    frames   int64 (n,), rising: the frames in which the person was scored
    scores   (n,); higher is more abnormal
    """

    person: int
    frames: np.ndarray
    scores: np.ndarray


@dataclass(frozen=True)
class Video:
    """One video with `frames` sampled frames.

    seconds   length in time, without gaps; None if the source has no clock
    times     float64 (frames,): when each frame is shown, in seconds; None if the source has no clock
    labels    int8 (frames,): 1 abnormal, 0 normal, -1 unknown; None without ground truth
    curves    name of the scorer -> steady scores (frames,) on any scale, NaN for a frame without a score
    auc       AUC of the first curve in this video
    moments   name of the scorer -> its moments in this video, the highest first
    film      the whole video in few frames per second; None if it could not be read
    clips     (scorer, frame of the peak) -> the film of that moment, if it has one
    persons   the scores of each person, by the first model that scores persons
    trouble   why nobody judged this video, or not all of it; "" if nothing is wrong
    remarks   what a reader must know of it, e.g. that nothing moved
    numbers   int64 (frames,): the number of each frame in the source, from 0; None if no frame was left out
    """

    id: str
    frames: int
    split: str = ""
    seconds: float | None = None
    times: np.ndarray | None = None
    labels: np.ndarray | None = None
    curves: Mapping[str, np.ndarray] = field(default_factory=dict)
    auc: Figure = field(default_factory=Figure)
    moments: Mapping[str, Sequence[Unusual]] = field(default_factory=dict)
    film: Film | None = None
    clips: Mapping[tuple[str, int], Film] = field(default_factory=dict)
    persons: Sequence[Timeline] = ()
    trouble: str = ""
    remarks: Sequence[str] = ()
    numbers: np.ndarray | None = None

    def source_frame(self, frame: int) -> int:
        """The number that a sampled frame has in the source. Users are shown these numbers."""
        return frame if self.numbers is None else int(self.numbers[frame])

    def __post_init__(self) -> None:
        """Raises ValueError where labels or scores are not one per frame."""
        rows = {} if self.labels is None else {"labels": self.labels}
        for name, values in {**rows, **self.curves}.items():
            if np.shape(values) != (self.frames,):
                raise ValueError(f"video {self.id!r} has {self.frames} frames but {name} of shape {np.shape(values)}")


@dataclass(frozen=True)
class Visit:
    """Somebody who came at an unusual hour.

    began    when the video began, such as `2026-12-24T08:53:00`
    at       when most moves, in seconds in the video
    seconds  for how long something moves
    """

    video: str
    began: str
    at: float
    seconds: float

    @property
    def time(self) -> datetime:
        """When that was."""
        return datetime.fromisoformat(self.began) + timedelta(seconds=self.at)

    @property
    def when(self) -> str:
        """The same in words, such as `Tuesday 22 December, 3:11`."""
        return f"{self.time:%A} {self.time.day} {self.time:%B}, {self.time.hour}:{self.time:%M}"


@dataclass(frozen=True)
class CameraDay:
    """The usual day of a camera, and the days that were judged.

    video   id of a video that it made
    usual   how much moves in each hour, from midnight on; None where that is not known
    dates   the same of each judged date, such as `2026-12-24`
    visits  at unusual hours
    """

    video: str
    usual: Sequence[float | None]
    dates: Mapping[str, Sequence[float | None]]
    visits: Sequence[Visit] = ()


@dataclass(frozen=True)
class Work:
    """What one feature or step did in this run, over all videos.

    seconds    time of computing in this run, summed over jobs
    bytes      size in the store of all its artifacts, computed and reused
    used       how many videos it has, or works with, of `total` videos
    """

    feature: str
    computed: int
    reused: int
    failed: int
    seconds: float
    bytes: int
    used: int = 0
    total: int = 0


@dataclass(frozen=True)
class Failure:
    """Why a video does not have a feature."""

    video: str
    feature: str
    reason: str


@dataclass(frozen=True)
class Provenance:
    """How one kind of artifact was made.

    recipe    its full JSON content, and the `digest` of it
    keys      name (a video id, or the artifact's own name) -> key
    facts     seed, device, epochs and the like, as short texts
    """

    title: str
    recipe: Mapping[str, Any]
    digest: str
    keys: Mapping[str, str] = field(default_factory=dict)
    facts: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class ReportData:
    """All that the page shows.

    config      name of the config that the run was made with
    when        date and time as text, e.g. `2025-03-01 14:05 UTC`
    shows       hex digest of what the page shows, "" for none; planning reads it from the page's head
    evaluation  all figures; the headline speaks of its first protocol
    models      what is known of models besides their figures
    scorers     names of the models, or of the best baseline; the page leads with the moments of the first
    thresholds  name of the scorer -> its alarm threshold, if it has one
    remarks     name of the scorer -> what a reader must know of its moments, if it measures what it finds
    names       who names what is unusual, or how to have it named; "" if nothing has to be said
    to_name     the command for that
    labelling   how to give labels to videos that have none, as the end of a sentence
    files       path -> content of the films that are part of the page; the page refers to all others
    persons     name of the model whose scores of persons are shown
    places      whether the films show how abnormal each place of a frame is
    heat        the scores at the lowest and at the highest colour of persons
    days        of cameras whose usual day the first scorer knows
    software    package -> version
    machine     fact -> text
    baselines   the untrained and ground-truth inputs of each baseline
    skipped_models  label -> why a model of the config was not trained
    failed_models   label -> the error of a model whose training or scoring failed
    caveats     what a reader must know before trusting a result, as "Topic: sentence"
    features    the Features section; without `models`, it is the page's only one

    In place of the evaluation, it takes `protocols` and `results`, as earlier versions did.
    """

    dataset: str
    config: str
    when: str
    shows: str = ""
    videos: Sequence[Video] = ()
    evaluation: Evaluation = field(default_factory=Evaluation)
    models: Sequence[ModelInfo] = ()
    scorers: Sequence[str] = ()
    thresholds: Mapping[str, Threshold] = field(default_factory=dict)
    remarks: Mapping[str, Sequence[str]] = field(default_factory=dict)
    names: str = ""
    to_name: str = ""
    labelling: str = ""
    files: Mapping[str, bytes] = field(default_factory=dict)
    persons: str = ""
    places: bool = False
    heat: tuple[float, float] = (0.0, 1.0)
    days: Sequence[CameraDay] = ()
    work: Sequence[Work] = ()
    failures: Sequence[Failure] = ()
    provenance: Sequence[Provenance] = ()
    software: Mapping[str, str] = field(default_factory=dict)
    machine: Mapping[str, str] = field(default_factory=dict)
    protocols: InitVar[Sequence[Protocol]] = ()
    results: InitVar[Sequence[Result]] = ()
    baselines: Sequence[ModelInfo] = ()
    skipped_models: Mapping[str, str] = field(default_factory=dict)
    failed_models: Mapping[str, str] = field(default_factory=dict)
    caveats: Sequence[str] = ()
    features: FeatureSection | None = None

    @property
    def features_only(self) -> bool:
        """Whether the page shows features in place of scores."""
        return self.features is not None and not self.models

    def __post_init__(self, protocols: Sequence[Protocol], results: Sequence[Result]) -> None:
        if results:
            object.__setattr__(self, "evaluation", evaluation_of(protocols, results))
