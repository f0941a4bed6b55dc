"""A page holds as many of its media files as fit, the most important first, and names the others."""

from dataclasses import replace

import pytest

from features.evaluate.events.ranking import DescribedEvent
from features.models.events import AnomalyEvent
from features.report.data import Preview, ReportData, ReportVideo
from features.report.feature_data import FeatureSection, FeatureTile, SampleFrame
from features.report.media import embedding
from features.report.page import render_page, write_page_with_media

ORDER = (
    *("tile.jpg", "high-clip.jpg", "low-clip.jpg", "high.jpg", "low.jpg"),
    *("high-clip.mp4", "low-clip.mp4", "high.mp4", "low.mp4"),
)


def preview(name: str) -> Preview:
    return Preview(f"films/{name}.mp4", f"films/{name}.jpg", 9, 16, seconds=1.0)


def video(name: str, score: float) -> ReportVideo:
    """Its second clip belongs to no event on the page."""
    events = {"net": [DescribedEvent(AnomalyEvent(1, 3, 2, score))]}
    clips = {("net", 2): preview(f"{name}-clip"), ("net", 7): preview(f"{name}-alarm")}
    return ReportVideo(name, 9, moments=events, film=preview(name), clips=clips)


@pytest.mark.parametrize("fitting", range(len(ORDER) + 1))
def test_files_are_embedded_by_importance_until_the_budget_is_spent(tmp_path, fitting):
    for name in ORDER:
        (tmp_path / name).write_bytes(b"12345")
    tiles = FeatureSection([], [SampleFrame("low", "test", tiles=[FeatureTile([], "films/tile.jpg")])], "", 2)
    data = ReportData("d", "c", "w", videos=[video("low", 1), video("high", 2)], scorers=["net"], features=tiles)

    data = replace(data, files=embedding.read_embedded_files(tmp_path, data, 8 * fitting + 7))  # 5 bytes take 8
    assert list(data.files) == [f"films/{name}" for name in ORDER[:fitting]]
    assert ["include the folder films/" in note for note in embedding.linked_notes(data)] == [True] * (fitting < 9)
    assert "films/low-alarm.mp4" in embedding.media_paths(data)

    page = render_page(replace(data, features=None))
    assert page.count("did not fit into the page") == min(4, len(ORDER) - fitting)


@pytest.mark.parametrize(("room", "embedded"), [(-1, 0), (150_000, 1), (390_000, 2), (410_000, 3), (10**7, 8)])
def test_the_limit_counts_the_whole_page(tmp_path, monkeypatch, room, embedded):
    for name in ORDER:
        (tmp_path / name).write_bytes(bytes(100_000))
    data = ReportData("d", "c", "w", videos=[video("low", 1), video("high", 2)], scorers=["net"])
    limit = len(render_page(data).encode()) + room
    monkeypatch.setattr("features.report.page.MAX_PAGE_BYTES", limit)

    data = write_page_with_media(tmp_path / "report.html", tmp_path, data)
    assert len(data.files) == embedded
    assert ((tmp_path / "report.html").stat().st_size <= limit) == (room > 0)
