"""A video with all that a store knows of it, for the viewer Rerun: everything on one timeline."""

import os
import shutil
import sys
from collections import defaultdict, deque
from collections.abc import Sequence
from functools import partial
from pathlib import Path

import numpy as np
import rerun as rr
import rerun.blueprint as rrb

from features.datasets.people import BONES, NOBODY
from features.exchange.view.videos import KnownVideo
from features.extract.frames.stored import encode_jpeg
from features.report.annotate import colour_of, label
from features.report.colours import Colour
from features.report.drawing import joints_there
from features.report.known import Thing
from features.report.overlays import HIGHEST, OTHERS
from features.report.predictions import Verdict
from features.report.view import clip_limit, flow_picture

QUALITY = 80  # of JPEG pictures
TRAIL_SECONDS = 2.0  # the way of each track that is drawn behind it
VIDEO, FLOW, SCORES, MOMENTS = "video", "flow", "scores", "moments"  # entities


def explore(known: KnownVideo, numbers: range, name: str, save: Path | None) -> None:
    """Open the viewer with the frames `numbers` of a video; or write them into the file `save`.

    One frame after the other is read and sent, so a long video does not fill the memory.
    """
    with rr.RecordingStream("features", recording_id=name) as recording:
        recording.set_log_time_enabled(False)
        recording.set_log_tick_enabled(False)
        if save:
            recording.save(save, default_blueprint=layout(known))
        else:
            beside = [str(Path(sys.executable).parent), os.environ.get("PATH", "")]
            viewer = shutil.which("rerun", path=os.pathsep.join(beside))
            rr.spawn(recording=recording, executable_path=viewer, default_blueprint=layout(known))
        if known.facts.verdict:
            send_verdict(recording, known.facts.verdict, known.facts.seconds, numbers)
        send_frames(recording, known, numbers)


def layout(known: KnownVideo) -> rrb.Blueprint:
    """The video beside the flow, the scores below them. What is not known has no view."""
    views = [rrb.Spatial2DView(origin=VIDEO, name="video")]
    if FLOW in known.opened:
        views.append(rrb.Spatial2DView(origin=FLOW, name="flow"))
    rows = [rrb.Horizontal(*views)]
    if known.facts.verdict:
        curves = rrb.TimeSeriesView(origin=SCORES, name="scores")
        moments = rrb.TextLogView(
            origin=MOMENTS,
            name="unusual moments",
            columns=rrb.TextLogColumns(text_log_columns=[rrb.encodings.TextLogColumn("Body")]),
        )
        rows.append(rrb.Horizontal(curves, moments, column_shares=[3, 1]))
    time = rrb.TimePanel(timeline="time", state="collapsed")
    return rrb.Blueprint(rrb.Vertical(*rows, row_shares=[3, 1][: len(rows)]), time, collapse_panels=True)


def send_verdict(recording: rr.RecordingStream, verdict: Verdict, seconds: np.ndarray, numbers: range) -> None:
    """Send the curve of the scores with its threshold, and a line of text for each unusual moment."""
    rows = np.asarray(numbers)
    curves: dict[str, tuple[np.ndarray, Colour]] = {verdict.model: (verdict.curve.scores[rows], OTHERS)}
    if verdict.threshold is not None:
        curves["threshold"] = (np.full(len(rows), verdict.threshold), HIGHEST)
    times = [rr.TimeColumn("time", duration=seconds[rows]), rr.TimeColumn("frame", sequence=rows)]
    for name, (values, colour) in curves.items():
        place = rr.new_entity_path([SCORES, name])
        recording.log(place, rr.SeriesLines(names=name, colors=colour), static=True)
        recording.send_columns(place, times, rr.Scalars.columns(scalars=values))
    for peak in (unusual.moment.peak for unusual in verdict.moments):
        if peak in numbers and verdict.unusual(peak):
            _at(recording, seconds, peak)
            recording.log(MOMENTS, rr.TextLog(verdict.reason(peak) or "unusual"))


def send_frames(recording: rr.RecordingStream, known: KnownVideo, numbers: range) -> None:
    """Send the pictures, with the boxes, skeletons and tracks on them, and the flow."""
    flow = known.opened.get(FLOW)
    limit = clip_limit(flow) if flow else 0.0
    length = max(2, round(TRAIL_SECONDS * known.footage.fps / numbers.step))
    trails: dict[int, deque[Sequence[float]]] = defaultdict(partial(deque, maxlen=length))
    for number, frame in zip(numbers, known.footage.frames(numbers), strict=True):
        _at(recording, known.facts.seconds, number)
        recording.log(VIDEO, _picture(frame))
        things = known.facts.things(number)
        recording.log(f"{VIDEO}/boxes", boxes(things))
        recording.log(f"{VIDEO}/skeletons", skeletons(things))
        recording.log(f"{VIDEO}/tracks", tracks(things, trails))
        if flow:
            recording.log(FLOW, _picture(flow_picture(flow, number, limit)))


def _at(recording: rr.RecordingStream, seconds: np.ndarray, frame: int) -> None:
    recording.set_time("time", duration=float(seconds[frame]))
    recording.set_time("frame", sequence=frame)


def _picture(picture: np.ndarray) -> rr.EncodedImage:
    return rr.EncodedImage(contents=encode_jpeg(picture, QUALITY).tobytes(), media_type="image/jpeg")


def boxes(things: Sequence[Thing]) -> rr.Boxes2D:
    """The boxes of a frame, with their names, reasons and scores."""
    boxed = [thing for thing in things if thing.box is not None]
    corners = np.array([thing.box for thing in boxed], np.float32).reshape(-1, 4)
    return rr.Boxes2D(
        array=corners,
        array_format=rr.Box2DFormat.XYXY,
        colors=[colour_of(thing) for thing in boxed],
        labels=[label(thing, 0.0, 1.0) for thing in boxed],
    )


def skeletons(things: Sequence[Thing]) -> rr.LineStrips2D:
    """The bones of a frame's persons."""
    strips, colours = [], []
    for thing in things:
        if thing.joints is not None:
            there = joints_there(thing.joints)
            bones = [thing.joints[list(bone), :2] for bone in BONES if there[list(bone)].all()]
            strips += bones
            colours += [colour_of(thing)] * len(bones)
    return rr.LineStrips2D(strips, colors=colours)


def tracks(things: Sequence[Thing], trails: dict[int, deque[Sequence[float]]]) -> rr.LineStrips2D:
    """The way that each track of a frame came. `trails` has the latest places of all tracks, and gets the new ones."""
    followed = [thing for thing in things if thing.track != NOBODY and thing.box is not None]
    for thing in followed:
        x1, _, x2, y2 = thing.box or (0.0,) * 4
        trails[thing.track].append(((x1 + x2) / 2, y2))
    ways = [np.array(trails[thing.track]) for thing in followed]
    return rr.LineStrips2D(ways, colors=[colour_of(thing) for thing in followed])
