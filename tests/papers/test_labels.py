"""The labels of raw videos: folds on one-class benchmarks, LAD's splits, Ped1's masks, and early checks."""

import shutil

import numpy as np
import pytest

from features.cli.plan import format_plan
from features.datasets.base import ABNORMAL, NORMAL, Annotation
from features.errors import DatasetError
from features.pipeline.checks import label_lengths
from features.pipeline.planning.inspection import inspect_run
from features.pipeline.planning.planner import make_plan
from features.pipeline.planning.run_loader import open_dataset, open_run
from features.pipeline.state.dataset.sources import index_video, scan_cache_for
from features.pipeline.state.training.model_data import ModelData
from features.video.header import VideoHeader
from tests.datasets.layouts import intervals
from tests.datasets.weak_layouts import by_id, feature_file, lines
from tests.papers.trees import write_video

pytestmark = pytest.mark.integration
CLIPS = {"clips": {"preset": "i3d", "weights": "random"}}


def indexed(config):
    run = open_run(config)
    for video in run.videos:
        index_video(scan_cache_for(config, run.store), video)
    return open_run(config)


@pytest.mark.parametrize("tree", ["ucsdped2", "avenue", "shanghaitech"])
def test_one_class_benchmarks_derive_annotations_but_do_not_list_them(configured, tree):
    dataset = open_dataset(configured("lad", tree))
    found = {(video.split, video.annotation, dataset.annotation(video)) for video in dataset.videos()}
    assert found == {("train", None, Annotation(NORMAL)), ("test", None, Annotation(ABNORMAL, ((10, 20),)))}


def test_sample_size_fits_the_abnormal_videos_of_a_fold(configured, tmp_path):
    config = configured("lad", "ucsdped2", tmp_path)
    (clip,) = config.root.glob("*/*/Train/Train001")
    for number in (2, 3, 4):  # four videos of each class are enough for LAD, but a fold leaves two abnormal ones
        shutil.copytree(clip, clip.with_name(f"Train{number:03}"))
    assert inspect_run(config).stages.model("lad").recipe.model.fit_sample_size


@pytest.mark.parametrize(
    ("tree", "video", "path"),
    [
        ("lad2000-avenue", "train/Avenue_a_08", "testing_videos/08.avi"),
        ("lad2000-avenue", "train/Avenue_n_12", "training_videos/12.avi"),
        ("lad2000-ucsdped2", "train/UCSDped2_a_001", "Test/Test001"),
        ("lad2000-ucsdped2", "train/UCSDped2_n_001", "Train/Train001"),
        ("lad2000-ucf_crime", "test/Normal_Videos_003_x264", "Testing_Normal_Videos_Anomaly/*"),
    ],
)
def test_lad_finds_videos_in_the_original_archives(configured, tree, video, path):
    assert by_id(open_dataset(configured("lad", tree)))[video].path.match(path)


@pytest.mark.parametrize(("name", "imports"), [("lad2000", True), ("lad", False)])
def test_released_features_stay_recordings_beside_the_archive(configured, tmp_path, name, imports):
    config = configured(name, "lad2000-avenue", tmp_path)
    feature_file(config.root / "Avenue", "Avenue_a_08", 1)
    dataset = open_dataset(config)
    assert {bool(video.recording) for video in dataset.videos()} == {imports}
    assert ("features: i3d, combine" in dataset.notes()) == imports


def test_lad_reads_labels_from_the_folder_of_its_lists(configured):
    lists = configured("lad", "lad2000-avenue").root / "Avenue"
    config = configured("lad", "avenue", dataset={"name": "lad2000", "part": "Avenue", "lists": str(lists)})
    assert by_id(open_dataset(config))["test/Avenue_a_21"].annotation == Annotation(ABNORMAL, ((10, 20),))


def test_ucf_training_video_is_abnormal_beyond_its_last_clip(configured):
    run = indexed(configured("lad", "lad2000-ucf_crime", features=CLIPS))
    run.dataset.check_frames({video.id: 20 for video in run.videos})
    assert ModelData(run, run.stages.model("lad")).annotation(0) == Annotation("Arrest", ((0, 20),))
    assert ModelData(run, run.stages.model("arnet")).annotation(0) == Annotation("Arrest")
    assert run.dataset.labels_for("train/Arrest002_x264", 20).all()


def test_labels_of_another_length_stop_a_run_before_its_index(configured, tmp_path):
    config = configured("lad", "lad2000-ucf_crime", tmp_path, features=CLIPS)
    write_video(next(config.root.rglob("Arrest001_x264.mp4")), 23, 9)
    message = "test/Arrest001_x264 has 23 frames but its labels have 20"
    assert message in format_plan(inspect_run(config))
    for _ in range(2):  # the second time, that video is indexed
        with pytest.raises(DatasetError, match=message):
            make_plan(config, 1)
    assert np.count_nonzero(inspect_run(config).videos.known) <= 1


def test_an_interval_after_the_end_stops_a_run_before_its_index(configured, tmp_path):
    config = configured("lad", "ucf_crime", tmp_path, features=CLIPS)
    lines(config.root / "Temporal_Anomaly_Annotation.txt", "Arrest001_x264.mp4  Arrest  500  600  -1  -1")
    with pytest.raises(DatasetError, match="has 20 frames, but an annotated anomaly starts at"):
        make_plan(config, 1)


def test_neither_a_wrong_header_nor_an_unreadable_video_stops_a_run(configured, tmp_path, monkeypatch):
    config = configured("lad", "lad2000", tmp_path, features=CLIPS)
    next(config.root.rglob("v_Fire_a_*")).write_bytes(b"not a video")
    monkeypatch.setattr(label_lengths, "read_header", lambda _: VideoHeader(99, 32, 32, 25.0, "mpeg4"))
    assert make_plan(config, 1).batches["clips"]


@pytest.mark.parametrize(("labels", "source"), [("masks", "masks in UCSD_Ped1"), ("auto", "UCSDped1.m")])
def test_complete_masks_of_ped1_are_used_only_on_request(configured, tmp_path, labels, source):
    config = configured("lbrspr", "ucsdped1", tmp_path, dataset={"name": "ucsd", "part": "ped1", "labels": labels})
    intervals(next(config.root.glob("*/UCSDped1/Test")) / "UCSDped1.m", ["5:9"] * 36)
    assert source in open_dataset(config).label_set.text
