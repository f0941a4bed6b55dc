"""A realistic sample report: six videos, two protocols, one model, five baselines and one failure.

`with_persons` adds the output of a person model: timelines, threshold metrics and a window rule.
"""

from dataclasses import replace
from functools import cache
from itertools import islice
from pathlib import Path
from tempfile import TemporaryDirectory

import cv2
import numpy as np
from sklearn.metrics import average_precision_score, roc_auc_score, roc_curve

from features.datasets.people import People, make_people
from features.evaluate.evaluation import Evaluation, LocalisationResult, ProtocolInfo, ResultRow, ThresholdResult
from features.evaluate.events.ranking import DescribedEvent
from features.evaluate.metrics.frame_level import MetricValue
from features.evaluate.scores import AlarmThreshold
from features.models.events import find_events, median_smooth
from features.report.data import (
    ModelInfo,
    PersonTimeline,
    Preview,
    ProvenanceEntry,
    ReportData,
    ReportVideo,
    VideoFailure,
    WorkStats,
)
from features.report.view import write_clip

HOSTILE = "Test/<script>alert(1)</script>"
UNICODE = "Prüfung/广场 ۱۲ \u202egnp"
SURROGATE = "Test/caf\udce9"
IDS = ("Test/Test001", "Test/Test002", HOSTILE, UNICODE, SURROGATE, "Test/Test006")
BASELINES = ("widest box", "number of boxes", "mean flow", "frame number", "video length")
PROTOCOLS = (
    ProtocolInfo(
        "frames", 1, "Scores as they are, all frames of all test videos pooled; macro over videos with both classes."
    ),
    ProtocolInfo(
        "gaussian-published",
        1,
        "Scores smoothed with a Gaussian of 10 frames over the joined videos, as the released code does.",
        published=True,
        defect="the filter runs across the borders of videos, so a video's scores depend on its neighbours.",
    ),
)


def sample(model_beats: bool = True) -> ReportData:
    """Return the full report, with the model above or below the best baseline."""
    rng = np.random.default_rng(7)
    labels = [_labels(index, 180 + 15 * index) for index in range(len(IDS))]
    strength = {"lbrspr": 3.2 if model_beats else 0.6, "widest box": 1.6}
    scores = {name: [_scores(rng, row, strength.get(name, 0.3)) for row in labels] for name in ("lbrspr", *BASELINES)}
    videos = [_video(rng, index, labels[index], scores) for index in range(len(IDS))]
    rows = [
        _row(name, protocol.name, np.concatenate(labels), np.concatenate(per_video))
        for protocol in PROTOCOLS
        for name, per_video in scores.items()
    ]
    return ReportData(
        dataset="plaza",
        config="config.yaml",
        when="2025-03-01 14:05 UTC",
        videos=videos,
        evaluation=Evaluation(tuple(rows), PROTOCOLS),
        scorers=["lbrspr"],
        thresholds={"lbrspr": AlarmThreshold(0.999, 2.6, per_hour=1.0, hours=0.2)},
        files=files(),
        work=WORK,
        failures=[VideoFailure("Test/broken clip.mp4", "frames", "no frame could be decoded: moov atom not found")],
        provenance=PROVENANCE,
        software={"python": "3.11.2", "numpy": "2.4.1", "torch": "2.13.0", "zarr": "3.1.6", "vad-features": "0.1.0"},
        machine={"device": "cpu", "cores": "2", "memory": "8.2 GB", "seed": "0"},
    )


def with_persons() -> ReportData:
    """Return the sample report with every person-related element."""
    rng = np.random.default_rng(3)
    data = sample()
    videos = [replace(video, persons=_persons(rng, video, 3 + 4 * index)) for index, video in enumerate(data.videos)]
    return replace(
        data,
        videos=videos,
        evaluation=replace(
            data.evaluation,
            alarms=(ThresholdResult("lbrspr", AlarmThreshold(0.99, 0.9), MetricValue(0.031), MetricValue(0.742)),),
            places=(
                LocalisationResult("lbrspr", "model", metric_values(rbdc=0.41, pixel_auc=0.72, pixel_eer=0.31)),
                LocalisationResult("widest box", "baseline", metric_values(rbdc=0.22, pixel_auc=0.75, pixel_eer=None)),
            ),
            places_note="regions are the connected parts of the masks",
        ),
        models=[
            ModelInfo("lbrspr", rule="sound", differences=("every window of a track is scored", "gaps end a window"))
        ],
        persons="lbrspr",
        heat=(0.0, 3.0),
    )


def metric_values(**values: float | str | None) -> dict[str, MetricValue]:
    """Build metrics by name from values, or from the reasons why they are undefined."""
    return {
        name: MetricValue(None, value) if isinstance(value, str) else MetricValue(value)
        for name, value in values.items()
    }


def _persons(rng: np.random.Generator, video: ReportVideo, count: int) -> list[PersonTimeline]:
    timelines = []
    for person in range(count):
        start = int(rng.integers(0, video.frames - 60))
        frames = np.arange(start, start + int(rng.integers(20, 60)))
        quiet = rng.random(len(frames)) * 1.2
        timelines.append(PersonTimeline(person, frames, quiet + 1.8 * (video.labels[frames] == 1) * (person % 3 == 0)))
    return timelines


@cache
def files() -> dict[str, bytes]:
    """Return a preview video and its poster image, as embedded in the page."""
    scene = _scene(np.random.default_rng(1))[::2, ::2]
    with TemporaryDirectory() as folder:
        path = Path(folder) / "film.mp4"
        write_clip(path, [np.roll(scene, 4 * step, axis=1) for step in range(25)], 5)
        image = cv2.imencode(".jpg", scene[..., ::-1])[1].tobytes()
        return {"films/a.mp4": path.read_bytes(), "films/a.jpg": image}


PREVIEW = Preview("films/a.mp4", "films/a.jpg", 180, 320, seconds=5.0, start=1.0)


def walkers(count: int, step: int = 0) -> People:
    """Return people in one frame of about 320 x 180 pixels, shifted right with each step."""
    upper = [(0, -60), (4, -64), (-4, -64), (8, -62), (-8, -62), (14, -45), (-14, -45), (20, -25), (-20, -25)]
    lower = [(22, -5), (-22, -5), (9, 0), (-9, 0), (10, 30), (-10, 30), (11, 60), (-11, 60)]
    body = np.array([*upper, *lower])
    places = np.array([(50 + 90 * person + 3 * step, 100) for person in range(count)], float)
    joints = places.reshape(-1, 1, 2) + body
    keypoints = np.concatenate([joints, np.ones((count, 17, 1))], axis=2)
    return make_people(np.zeros(count), np.arange(count), keypoints)


WORK = (
    WorkStats("frames", 4, 2, 1, 12.4, 48_300_000),
    WorkStats("flow", 4, 2, 0, 95.1, 61_200_000),
    WorkStats("boxes", 6, 0, 0, 31.0, 184_000),
    WorkStats("cubes", 6, 0, 0, 8.3, 22_900_000),
    WorkStats("model", 1, 0, 0, 140.2, 4_100_000),
    WorkStats("scores", 1, 0, 0, 4.4, 96_000),
    WorkStats("evaluation", 2, 0, 0, 0.6, 61_000),
)

_FLOW = {"kind": "flow", "backend": "dis", "version": 1, "parameters": {"preset": "medium", "size": [384, 512]}}
PROVENANCE = (
    ProvenanceEntry(
        "flow", _FLOW, "5f" * 32, {name: f"{index:064x}" for index, name in enumerate(IDS)}, {"device": "cpu"}
    ),
    ProvenanceEntry(
        "model lbrspr",
        {"kind": "model", "backend": "lbrspr", "version": 1, "parameters": {"mode": "test", "epochs": 5}},
        "a3" * 32,
        {"lbrspr": "c4" * 32},
        {"seed": "0", "device": "cpu", "epochs": "5", "last loss": "0.0312"},
    ),
)


def _labels(index: int, frames: int) -> np.ndarray:
    labels = np.zeros(frames, np.int8)
    if index != 3:
        labels[60 + 8 * index : 120 + 10 * index] = 1
    if index == 5:
        labels[:25] = -1
    return labels


def _scores(rng: np.random.Generator, labels: np.ndarray, strength: float) -> np.ndarray:
    kernel = np.hanning(15) / np.hanning(15).sum()
    noise = np.convolve(rng.normal(size=len(labels)), kernel, "same") * 2.5
    return (noise + strength * np.convolve(labels == 1, kernel, "same")).astype(np.float32)


def _video(
    rng: np.random.Generator, index: int, labels: np.ndarray, scores: dict[str, list[np.ndarray]]
) -> ReportVideo:
    values = scores["lbrspr"][index]
    known = labels >= 0
    both = len(np.unique(labels[known])) == 2
    events = [DescribedEvent(event, "too fast") for event in islice(find_events(median_smooth(values, 25), 25), 3)]
    return ReportVideo(
        id=IDS[index],
        frames=len(labels),
        split="test",
        seconds=len(labels) / 25,
        labels=labels,
        curves={"lbrspr": values, "widest box": scores["widest box"][index]},
        auc=MetricValue(float(roc_auc_score(labels[known], values[known])))
        if both
        else MetricValue(None, "only normal frames"),
        times=np.arange(len(labels)) / 25,
        moments={"lbrspr": events},
        film=PREVIEW,
        clips={("lbrspr", each.moment.peak): PREVIEW for each in events},
    )


_BOXES = np.array([[60, 90, 110, 210], [300, 120, 380, 300], [480, 60, 520, 150], [200, 5, 240, 90]], float)


def _scene(rng: np.random.Generator) -> np.ndarray:
    """Draw a plaza with a few people, 640 x 360 pixels."""
    rows, columns = np.indices((360, 640))
    ground = 120 + 14 * (((rows // 24) + (columns // 24)) % 2) + rows * 0.15
    image = np.repeat(ground[..., None], 3, axis=2) + rng.normal(0, 3, (360, 640, 1))
    for number, (x1, y1, x2, y2) in enumerate(_BOXES.astype(int)):
        inside = ((columns - (x1 + x2) / 2) / ((x2 - x1) / 2)) ** 2 + (
            (rows - (y1 + y2) / 2) / ((y2 - y1) / 2)
        ) ** 2 < 0.9
        image[inside] = ((60, 70, 110), (150, 60, 50), (60, 100, 70), (90, 80, 60))[number]
    return image.clip(0, 255).astype(np.uint8)


def _row(name: str, protocol: str, labels: np.ndarray, scores: np.ndarray) -> ResultRow:
    known = labels >= 0
    if protocol != "frames":
        scores = np.convolve(scores, np.ones(21) / 21, "same")
    fpr, tpr, _ = roc_curve(labels[known], scores[known])
    auc = float(roc_auc_score(labels[known], scores[known]))
    metrics = metric_values(
        micro_auc=auc,
        macro_auc=min(1.0, auc + 0.011) if name != "video length" else 0.5,
        ap=float(average_precision_score(labels[known], scores[known])),
        eer=float(fpr[np.argmin(np.abs(fpr + tpr - 1))]),
    )
    notes = () if name != "lbrspr" else ("Trained for 5 epochs on the test videos themselves (mode test).",)
    role = "baseline" if name in BASELINES else "model"
    return ResultRow(name, role, protocol, metrics, fpr=fpr.tolist(), tpr=tpr.tolist(), notes=notes)
