"""What a run says of its scores, with labels and without, and of its progress."""

import logging
import re

import pytest

from features.pipeline.progress import BatchProgress
from tests.support.lab import Lab
from tests.support.pages import page_text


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
    assert f"into {finished.videos}/labels, such as test/fußgänger.csv" in text
    assert set(re.findall(r"(test/\w+), 0:00\.\d", text)) == {"test/fußgänger", "test/läufer"}


def test_what_the_page_says_of_labels_gives_figures(finished: Lab) -> None:
    write_labels(finished, fußgänger="0" * 7 + "1" * 7)
    finished.run()
    assert "lbrspr has a micro AUC of" in page_text(finished)


def test_a_video_of_abnormal_frames_alone_says_why_it_has_no_auc(finished: Lab) -> None:
    write_labels(finished, fußgänger="0" * 7 + "1" * 7, läufer="1" * 14)
    finished.run()
    text = page_text(finished)
    assert "AUC undefined: only abnormal frames" in text
    assert "no reason given" not in text


def test_where_every_figure_is_undefined_the_page_says_why(finished: Lab) -> None:
    write_labels(finished, fußgänger="1" * 14, läufer="1" * 14)
    finished.run()
    text = page_text(finished)
    assert "is undefined for every scorer (only abnormal frames)" in text
    assert "undefined: no video has both normal and abnormal frames" in text


@pytest.mark.parametrize("frames", ["native", {"every": 3}])
def test_progress_ends_where_the_frames_do(
    lab: Lab, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture, frames: object
) -> None:
    monkeypatch.setattr(BatchProgress.__init__, "__defaults__", (0.0, None))  # says every step
    with caplog.at_level(logging.INFO, "features"):
        lab.run(features={"frames": frames, "flow": "dis"}, models=[], batch=4)
    said = [match for match in (re.match(r"(\d+) of (\d+) frames", text) for text in caplog.messages) if match]
    assert all(int(match[1]) <= int(match[2]) for match in said)
    # The last line of the index, and that of the flow; nothing was known of the videos when the run was planned.
    assert [match[0] for match in said].count("56 of 56 frames") == 2
