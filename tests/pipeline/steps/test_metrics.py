"""What a run reports about its scores, with and without labels, and about its progress."""

import logging
import re

import pytest

from features.pipeline.jobs.progress import BatchProgress
from tests.support.lab import Lab
from tests.support.pages import page_text

pytestmark = pytest.mark.integration


def write_labels(lab: Lab, **labels: str) -> None:
    folder = lab.videos / "labels" / "test"
    folder.mkdir(parents=True)
    for video, row in labels.items():
        (folder / f"{video}.csv").write_text("\n".join(row))


def test_scores_without_labels_are_results(finished: Lab) -> None:
    text = page_text(finished)
    assert "Nothing was scored" not in text and "nothing was scored" not in text
    assert "2 test videos scored by lbrspr" in text
    assert "There are no metrics because no test video has labels." in text
    assert "videos/labels; or a file for each test video, such as test/fußgänger.csv" in text
    assert str(finished.videos) not in text
    assert set(re.findall(r"(test/\w+), 0:00\.\d", text)) == {"test/fußgänger", "test/läufer"}


def test_labels_placed_as_the_report_suggests_give_metrics(finished: Lab) -> None:
    write_labels(finished, fußgänger="0" * 7 + "1" * 7)
    finished.run()
    assert "lbrspr has a micro AUC of" in page_text(finished)


def test_report_explains_undefined_auc_of_an_all_abnormal_video(finished: Lab) -> None:
    write_labels(finished, fußgänger="0" * 7 + "1" * 7, läufer="1" * 14)
    finished.run()
    text = page_text(finished)
    assert "AUC undefined: only abnormal frames" in text
    assert "no reason given" not in text


def test_report_explains_when_every_metric_is_undefined(finished: Lab) -> None:
    write_labels(finished, fußgänger="1" * 14, läufer="1" * 14)
    finished.run()
    text = page_text(finished)
    assert "is undefined for every scorer (only abnormal frames)" in text
    assert "undefined: no video has both normal and abnormal frames" in text


@pytest.mark.parametrize("frames", ["native", {"every": 3}])
def test_progress_ends_at_the_frame_count(
    lab: Lab, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture, frames: object
) -> None:
    monkeypatch.setattr(BatchProgress.__init__, "__defaults__", (0.0, None))  # log every update
    with caplog.at_level(logging.INFO, "features"):
        lab.run(features={"frames": frames, "flow": "dis"}, models=[], batch=4)
    matches = [match for match in (re.match(r"(\d+) of (\d+) frames", text) for text in caplog.messages) if match]
    assert all(int(match[1]) <= int(match[2]) for match in matches)
    # The last lines of the index and flow jobs. The videos' lengths were unknown at planning time.
    assert [match[0] for match in matches].count("56 of 56 frames") == 2
