"""VadCLIP's totals and lists, rebuilt from frame counts and annotations."""

import json
from pathlib import Path

import numpy as np
import pytest

from features.datasets.base import Dataset
from features.datasets.benchmarks.ucf_crime import UcfCrime
from features.datasets.benchmarks.xd_violence import XdViolence
from features.errors import ConfigError
from features.exchange.trainers.clips.shared.lists import (
    ClipExport,
    ClipVideo,
    concatenate_ground_truth,
    segments_of,
)
from features.extract.clips.presets import PRESETS
from features.video.windows import clip_count
from tests.datasets.weak_layouts import lines

pytestmark = pytest.mark.shared


def frames_of(shared: Path, name: str) -> dict[str, int]:
    """Return frame counts by video name, as spelled in the UCF-Crime and XD-Violence lists."""
    text = (shared / "data" / "clip_lists" / name).read_text()
    listed = (line.rsplit("@", 1) for line in text.splitlines() if line)
    if name.startswith("xd"):
        return {video: int(frames) for video, frames in listed}
    return {f"{video.replace('Normal', 'Normal_Videos_')}_x264": int(frames) for video, frames in listed}


def rows(frames: int) -> int:
    view = PRESETS["vadclip"].view
    return clip_count(frames, view["length"], view["stride"], view["tail"])


def build_export(dataset: Dataset, frames: dict[str, int]) -> ClipExport:
    """Return a dataset's test videos with the preset's clip counts and full frame labels."""
    result = []
    for entry in dataset.entries.values():  # type: ignore[attr-defined]
        if entry.split == "test":
            count = frames[entry.name]
            labels = entry.annotation.labels(count)
            result.append(ClipVideo(entry.name, "test", entry.annotation, labels, rows(count), True))
    return ClipExport(Path(), result, {}, "")


@pytest.fixture
def ucf(shared: Path, tmp_path: Path) -> ClipExport:
    dataset = UcfCrime(tmp_path, tmp_path, lists=shared / "data" / "ucf_crime", counting="half-open")
    return build_export(dataset, frames_of(shared, "ucf_test_frames.txt"))


@pytest.fixture
def xd(shared: Path, tmp_path: Path) -> ClipExport:
    dataset = XdViolence(tmp_path, tmp_path, lists=shared / "data" / "xd_violence")
    return build_export(dataset, frames_of(shared, "xd_test_frames.txt"))


def test_row_counts_match_reference(ucf: ClipExport, xd: ClipExport) -> None:
    assert (len(ucf.videos), sum(video.rows for video in ucf.videos)) == (290, 69_368)
    assert (len(xd.videos), sum(video.rows for video in xd.videos)) == (800, 145_706)


def test_ground_truth_matches_reference_totals(ucf: ClipExport, xd: ClipExport) -> None:
    truth = concatenate_ground_truth(ucf.abnormal_first("test"))
    assert (len(truth), truth.sum()) == (1_109_888, 84_160)
    assert len(concatenate_ground_truth(xd.abnormal_first("test"))) == 2_331_296


def test_ucf_crime_segments_match_reference_in_order(ucf: ClipExport, shared: Path) -> None:
    published = json.loads((shared / "data" / "clip_lists" / "vadclip_ucf_segments.json").read_text())
    result = [segments_of(video) for video in ucf.abnormal_first("test")]
    assert [labels for _, labels in result] == published["labels"]
    expected = [np.array(listed, int).tolist() for listed in published["segments"]]
    assert [segments for segments, _ in result] == expected


def test_xd_violence_segments_match_reference_where_name_gives_class(xd: ClipExport, shared: Path) -> None:
    published = json.loads((shared / "data" / "clip_lists" / "vadclip_xd_segments.json").read_text())
    compared, mismatches = 0, []
    for video, segments, labels in zip(xd.abnormal_first("test"), *published.values(), strict=True):
        try:
            result = segments_of(video)
        except ConfigError:
            continue
        compared += 1
        mismatches += [video.name] if result != (np.array(segments, int).tolist(), labels) else []
    # The reference files disagree: VadCLIP's class annotation differs from `annotations.txt`.
    assert (compared, len(mismatches)) == (753, 6)


def test_vadclip_lists_define_the_videos(shared: Path, tmp_path: Path) -> None:
    folder = tmp_path / "list"
    crops = [f"/home/me/UCFClipFeatures/Abuse/Abuse001_x264__{crop}.npy,Abuse" for crop in range(10)]
    lines(folder / "ucf_CLIP_rgb.csv", "path,label", *crops)
    lines(folder / "Temporal_Anomaly_Annotation.txt", "Abuse028_x264.mp4  Abuse  110  220  -1  -1  ")
    assert list(UcfCrime(tmp_path, tmp_path).entries) == ["train/Abuse001_x264", "test/Abuse028_x264"]
    for name, video in (("xd_CLIP_rgb", "a__#1_label_B1-0-0"), ("xd_CLIP_rgbtest", "b_label_A")):
        lines(folder / f"{name}.csv", "path,label", f"/home/me/Clips/{video}__0.npy,{video.rpartition('_')[2]}")
    assert list(XdViolence(tmp_path, tmp_path).entries) == ["train/a__#1_label_B1-0-0", "test/b_label_A"]
