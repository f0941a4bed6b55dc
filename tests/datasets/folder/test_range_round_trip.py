"""True ranges are drawn, written as tables in many forms, and read again.

An ordinary form must give the true labels. A table with a fault must give them too, or a message that names the cause.
"""

import csv
import random
from dataclasses import dataclass, replace
from datetime import timedelta

import numpy as np
import pytest

from features.datasets.folder.dataset import Folder
from features.errors import DatasetError
from tests.support.workbooks import Formula, Hidden, Merged, write_workbook
from tests.video.numbered import write_video

# A column's name, its cell for a normal range, and its cells for an abnormal one.
LABEL_COLUMNS = [
    ("Label", "normal", ["abnormal"]),
    ("Label", "Normal", ["Fall", "Fight"]),
    ("label", 0, [1]),
    ("label", 0, [1, 2, 15]),
    ("is_anomaly", "no", ["yes"]),
    ("Category", "Normal", ["Fall", "Fight"]),
    ("Event", "none", ["Fall"]),
    ("class", 0, [1]),
    ("Activity", "normal", ["running"]),
    ("Status", "Normal", ["Abnormal"]),
]
# The cells for an unknown label, in the columns that can have one.
UNKNOWN_CELLS = {"Label": ["unknown", "Unsure", "?"], "label": [-1], "is_anomaly": ["?"], "Category": ["unknown"]}
DECOYS = [
    {"x": [0, 1, 50], "y": [0, 1, 30]},
    {"target": [2, 3, "door"]},
    {"Type": ["indoor", "outdoor"]},
    {"Notes": [None, "ok", "normal at first", "not sure, ask"]},
    {"Checked": ["yes", "no"]},
    {"Prediction": ["normal", "abnormal"]},
]
# The names of a start and an end, and the cell for the boundary before a frame, which is shown at some milliseconds.
TIME_UNITS = [
    ("Start", "End", lambda frame, ms: f"{ms // 60_000}:{ms % 60_000 / 1000:06.3f}"),
    ("start_time", "end_time", lambda frame, ms: timedelta(milliseconds=ms)),
    ("Start (s)", "End (s)", lambda frame, ms: ms / 1000),
    ("from_ms", "to_ms", lambda frame, ms: ms),
]
FRAME_UNITS = [
    ("start_frame", "stop_frame", lambda frame, ms: frame),
    ("Start frame", "End frame", lambda frame, ms: frame),
]


@dataclass(frozen=True)
class Span:
    """The frames from `start` to before `stop`. Without them, a row for a whole video, normal or unknown."""

    video: str
    start: int | None = None
    stop: int | None = None
    abnormal: bool = False
    unknown: bool = False


@pytest.fixture(scope="module")
def videos(tmp_path_factory):
    """A folder of videos, and the milliseconds at which each frame of each is shown. One has a variable rate."""
    rng = random.Random(0)
    root = tmp_path_factory.mktemp("round_trip") / "videos"
    (root / "test").mkdir(parents=True)
    stamps = {}
    for name, steps in {"a": [100], "b": [200], "hall 2": [500], "c": [200, 400]}.items():
        stamps[name] = np.cumsum([0, *rng.choices(steps, k=rng.randint(30, 50))]).tolist()
        write_video(root / f"test/{name}.mp4", len(stamps[name]), stamps=stamps[name], rate=1000 // steps[0])
    return root, stamps


def draw_spans(rng, stamps, with_normal):
    """Draw rows. Each video with ranges has an abnormal one and, if those are listed, a normal one."""
    spans = []
    for number, video in enumerate(rng.sample([*stamps], rng.randint(2, len(stamps)))):
        if number > 1 and rng.random() < 0.5:
            spans.append(Span(video))
            continue
        frames = [0, *range(2, len(stamps[video]))]  # normal rows from frame 1 are rejected
        cuts = sorted(rng.sample(frames, rng.randint(3, 5)))
        flags = rng.sample([True, False, *rng.choices([True, False], k=len(cuts) - 3)], len(cuts) - 1)
        spans += [Span(video, *each) for each in zip(cuts, cuts[1:], flags, strict=False) if each[2] or with_normal]
    return spans


def draw_unknown_spans(rng, spans, stamps):
    """Draw unknown rows: some of the videos without a row, and ranges that may overlap the other rows'."""
    with_ranges = dict.fromkeys(span.video for span in spans if span.start is not None)
    unlisted = [video for video in stamps if all(span.video != video for span in spans)]
    rows = [Span(video, *sorted(rng.sample(range(len(stamps[video])), 2))) for video in with_ranges]
    return [replace(row, unknown=True) for row in [*rows, *map(Span, unlisted)] if rng.random() < 0.7]


def bound_columns(unit, spans, stamps):
    start, end, cell = unit
    columns = {start: [], end: []}
    for span in spans:
        for name, frame in ((start, span.start), (end, span.stop)):
            included = name == "End frame"
            columns[name].append(None if frame is None else cell(frame - included, stamps[span.video][frame]))
    return columns


def draw_table(rng, stamps):
    """Return the true rows, column name -> cells, and the names of the columns that must be read."""
    label = rng.choice([None, None, *LABEL_COLUMNS])
    spans = draw_spans(rng, stamps, with_normal=bool(label))
    unknown = UNKNOWN_CELLS.get(label[0]) if label else None
    if unknown:
        spans += draw_unknown_spans(rng, spans, stamps)
    suffix = rng.choice(["", ".mp4"])
    columns = {rng.choice(["Video", "File name", "clip"]): [span.video + suffix for span in spans]}
    times = bound_columns(rng.choice(TIME_UNITS), spans, stamps)
    frames = bound_columns(rng.choice(FRAME_UNITS), spans, stamps)
    pairs = rng.choice([[times], [times], [frames], [times, frames]])
    for row in range(len(spans)) if len(pairs) == 2 else ():
        for cells in rng.choice([{}, {}, times, frames]).values():
            cells[row] = None
    for pair in pairs:
        columns |= pair
    if label:
        name, normal, abnormal = label
        columns[name] = [
            rng.choice(abnormal if span.abnormal else unknown if span.unknown else [normal]) for span in spans
        ]
    read = [*columns]
    for decoy in rng.sample(DECOYS, rng.randint(0, 3)):
        if label or "Type" not in decoy:  # alone, it would name the anomaly
            columns |= {name: rng.choices(cells, k=len(spans)) for name, cells in decoy.items()}
    return spans, columns, read


def merge_equal_cells(cells):
    merged, top = [*cells], 0
    for row in range(1, len(cells)):
        if cells[row] is not None and cells[row] == cells[top]:
            merged[top], merged[row] = Merged(cells[top], row - top + 1), None
        else:
            top = row
    return merged


def write_table(rng, path, columns):
    """Write the columns in a random order, perhaps below a title. Returns the number of the first row of data."""
    names = rng.sample([*columns], len(columns))
    title = rng.choice([[], [["Incidents"], []]])
    if path.suffix == ".csv":
        with path.open("w", newline="") as file:
            rows = zip(*(columns[name] for name in names), strict=True)
            csv.writer(file, delimiter=rng.choice(",;\t")).writerows([*title, names, *rows])
    else:
        cells = [merge_equal_cells(columns[name]) if rng.random() < 0.5 else columns[name] for name in names]
        hidden = rng.choice([[], [Hidden([["Video", "Start", "End"], ["a", "0:00", "0:01"]])]])
        write_workbook(path, *hidden, [*title, names, *zip(*cells, strict=True)])
    return len(title) + 2


def read_labels(root, path, stamps):
    dataset = Folder(root, root.parent / "work", labels=str(path))
    return {video: dataset.labels_for(f"test/{video}", len(each)).tolist() for video, each in stamps.items()}


def true_labels(spans, stamps):
    labels = {video: np.zeros(len(each), int) for video, each in stamps.items()}
    for span in (span for span in spans if span.unknown):
        labels[span.video][span.start : span.stop] = -1
    for span in (span for span in spans if span.abnormal):
        labels[span.video][span.start : span.stop] = 1
    return {video: each.tolist() for video, each in labels.items()}


SEEDS = [range(20), pytest.param(range(20, 500), marks=pytest.mark.slow)]


@pytest.mark.integration
@pytest.mark.parametrize("seeds", SEEDS, ids=["few", "many"])
@pytest.mark.parametrize("name", ["t.csv", "t.xlsx", "t.ods"])
def test_ordinary_forms_give_the_true_labels(videos, tmp_path, name, seeds):
    root, stamps = videos
    for seed in seeds:
        rng = random.Random(f"{name}{seed}")
        spans, columns, _ = draw_table(rng, stamps)
        write_table(rng, tmp_path / name, columns)
        assert read_labels(root, tmp_path / name, stamps) == true_labels(spans, stamps), (seed, columns)


@pytest.mark.parametrize("seeds", SEEDS, ids=["few", "many"])
@pytest.mark.parametrize("name", ["t.xlsx", "t.ods"])
def test_an_error_cell_is_named_or_has_no_effect(videos, tmp_path, name, seeds):
    root, stamps = videos
    for seed in seeds:
        rng = random.Random(f"{name}{seed}")
        spans, columns, read = draw_table(rng, stamps)
        column = rng.choice([*columns])
        row = rng.randrange(len(spans))
        columns[column][row] = Formula(rng.choice([None, "#VALUE!", "#N/A"]))
        line = write_table(rng, tmp_path / name, columns) + row
        try:
            labels = read_labels(root, tmp_path / name, stamps)
        except DatasetError as error:
            assert column in read and f"row {line}: {column!r} is " in str(error), (seed, columns)
        else:
            is_spacer = spans[row].start is None and column == read[0]  # it has lost its video, and has no range
            assert (column not in read or is_spacer) and labels == true_labels(spans, stamps), (seed, columns)


@pytest.mark.parametrize("seeds", SEEDS, ids=["few", "many"])
@pytest.mark.parametrize("name", ["t.xlsx", "t.ods"])
def test_errors_in_spacers_and_totals_have_no_effect(videos, tmp_path, name, seeds):
    root, stamps = videos
    for seed in seeds:
        rng = random.Random(f"{name}{seed}")
        spans, columns, read = draw_table(rng, stamps)
        columns["No"] = [*range(100, 100 + len(spans))]
        for row, title in ((len(spans), "Total"), (rng.randint(0, len(spans)), None)):
            faulty = rng.choice([read[:1], rng.sample(read[1:], rng.randint(1, len(read) - 1))])
            extra = {column: Formula(rng.choice([None, "#N/A"])) for column in faulty} | {"No": title}
            for column, cells in columns.items():
                cells.insert(row, extra.get(column))
        write_workbook(tmp_path / name, [[*columns], *zip(*columns.values(), strict=True)])
        assert read_labels(root, tmp_path / name, stamps) == true_labels(spans, stamps), (seed, columns)


@pytest.mark.parametrize("seeds", SEEDS, ids=["few", "many"])
def test_frames_that_are_counted_at_another_rate_are_rejected(videos, tmp_path, seeds):
    root, stamps = videos
    for seed in seeds:
        rng = random.Random(seed)
        video = rng.choice([*stamps])
        span = Span(video, rng.randrange(15), rng.randrange(24, 30), abnormal=True)
        halved = replace(span, start=span.start // 2, stop=span.stop // 2)
        columns = {"Video": [video]} | bound_columns(rng.choice(TIME_UNITS), [span], stamps)
        columns |= bound_columns(rng.choice(FRAME_UNITS), [halved], stamps)
        path = tmp_path / rng.choice(["t.csv", "t.xlsx"])
        line = write_table(rng, path, columns)
        with pytest.raises(DatasetError, match=f"row {line}: .* but the row's times are"):
            read_labels(root, path, stamps)
