"""Released clip features without their videos: lengths, unreadable files, and releases that share a folder."""

import csv
import json
import shutil
from pathlib import Path
from unittest import mock

import h5py
import numpy as np
import pytest

from features.config import resolve
from features.config.schema import load_config
from features.datasets.base import OfficialCounts
from features.datasets.benchmarks.msad import Msad
from features.extract.clips.imported import KNOWN_RELEASES
from features.pipeline.planning.planner import make_plan
from features.pipeline.planning.run_loader import open_dataset, open_run
from features.pipeline.state.dataset.configured import open_planned_dataset
from features.pipeline.state.plan import load_plan
from tests.datasets.weak_layouts import features, lines
from tests.support.lab import do_all
from tests.support.typed_commands import typed as typed

TRAIN, TEST = ("a_label_A", "b_label_G-0-0"), ("c_label_G-0-0", "d_label_G-0-0", "e_label_A")
ORACLE = """
class Oracle:
    reads = ("clips",)

    def fit(self, videos):
        pass

    def score(self, state, video):
        return video.open("clips")["features"][:][:, 0, 0]
"""
pytestmark = pytest.mark.usefixtures("typed")


def write_features(stride=16, length=1, folder="data/clips/RGB"):
    """Write XD-Violence with 640 frames per video. The first channel is the label."""
    starts = np.arange(0, 640 - length + 1, stride)
    for ending, listed, names in (("", "rgb.list", TRAIN), ("Test", "rgb_test.list", TEST)):
        lines(Path("data", listed), *(f"/i3d/RGB{ending}/{name}__0.npy" for name in names))
        Path(folder + ending).mkdir(parents=True)
        for name in names:
            labels = (starts >= 320) & (starts + length <= 448) & ("G" in name)
            np.save(f"{folder}{ending}/{name}.npy", np.c_[labels, starts + ord(name[0])].astype("f"))
    lines(Path("data/annotations.txt"), *(f"{name} 320 448" for name in TEST[:2]))


def configure(*variants, **keys):
    clips = [{"backend": "import", **options} for options in variants]
    keys |= {"dataset": "xd_violence", "root": "data", "models": "idea.py:Oracle", "report": "table"}
    Path("idea.py").write_text(ORACLE)
    Path("config.yaml").write_text(json.dumps({**keys, "features": {"clips": clips or "import"}}))
    return load_config(Path("config.yaml"))


def lengths(config):
    return {video.recording.frames for video in open_dataset(config).videos()}


def oracle_result(typed):
    return next(row for row in csv.DictReader(typed("runs --csv").splitlines()) if row["model"] == "oracle")


@pytest.mark.parametrize("release", [name for name, options in KNOWN_RELEASES.items() if "stride" in options])
def test_a_release_gives_the_length(release):
    write_features(KNOWN_RELEASES[release]["stride"])
    config = configure({"provenance": release})
    assert lengths(config) == {640}
    assert open_dataset(config).labels(f"test/{TEST[0]}").sum() == 128


@pytest.mark.parametrize("options", [{"stride": "8"}, {"grid": {"stride": [8]}}, {"stride": 8, "label": "dense"}])
def test_overlapping_clips_end_with_the_last_one(options):
    write_features(8, 16)
    assert lengths(configure(options)) == {640}


def test_the_stride_describes_the_imported_files():
    write_features(32)
    write_features(8, folder="other/RGB")
    assert lengths(configure({"provenance": "lagovad"}, published={"clips": "other"})) == {640}


@pytest.mark.integration
def test_perfect_scores_are_perfect_with_a_trained_models_stride_too(typed):
    write_features(8)
    configure({"provenance": "lagovad"})
    typed("run")
    assert float(oracle_result(typed)["ap"]) == 1
    assert lengths(configure(learned="xd_violence")) == {640}


@pytest.mark.integration
def test_jobs_take_a_trained_models_import_from_the_plan(typed, monkeypatch):
    write_features(8)
    configure({"provenance": "lagovad", "crop_axis": "second"})
    typed("run")
    loads = mock.Mock(wraps=resolve.load_trained_stages)
    monkeypatch.setattr(resolve, "load_trained_stages", loads)
    plan = load_plan(make_plan(configure(learned="xd_violence", plan="all"), cores=1).folder)
    dataset = open_planned_dataset(plan)
    assert {video.recording.frames for video in dataset.videos()} == {640} and dataset.crop_axis == "second"
    do_all(plan)
    assert loads.call_count == 1


def test_a_plan_holds_the_facts_of_its_config_and_not_the_temporary_store():
    write_features(32)
    write_features(8, folder="other/RGB")
    config = configure({"provenance": "lagovad"}, published={"clips": "other"})
    planned = open_planned_dataset(load_plan(make_plan(config, cores=1).folder))
    assert planned._config_facts == open_dataset(config)._config_facts
    assert {video.recording.frames for video in planned.videos()} == {640}


@pytest.mark.integration
def test_videos_of_one_length_can_share_a_file(typed):
    write_features(folder="loose/RGB")
    Path("data/clips").mkdir()
    with h5py.File("data/clips/features.h5", "w") as file:
        for path in Path("loose").rglob("*.npy"):
            file[path.name] = np.load(path)
    configure({"provenance": "mist"})
    typed("run")
    assert float(oracle_result(typed)["ap"]) == 1


@pytest.mark.integration
def test_spread_is_not_advised_for_an_estimated_length(typed):
    write_features(8, 16)
    configure({"stride": 8, "tail": "drop-last"}, {"stride": 4, "label": "other"})
    screen = typed("run --config models=[]", 1)
    assert "estimated as 640 frames" in screen and "spread" not in screen


@pytest.mark.integration
@pytest.mark.parametrize("length", [32, 96])
def test_an_export_follows_the_stride_of_the_import_command(typed, length):
    write_features(32, length)
    configure()
    typed(f"import clips data/clips --length {length} --stride 32")
    typed("export clips --layout lagovad --out out")
    listed = json.loads(next(Path("out").rglob("*test*.json")).read_text())
    assert listed[0]["anomaly_span"] == [[320 / 640, 448 / 640]]


def test_totals_that_differ_by_over_a_clip_per_video_are_not_comparable():
    write_features()
    dataset = open_dataset(configure())
    frames = {video.id: video.recording.frames for video in dataset.videos()}
    for extra in (48, 49):
        dataset.published = OfficialCounts(2, 3, 3 * 640 + extra, 256)
        (note,) = dataset._notes_on_totals(frames)
        assert ("not comparable" in note) == (extra == 49)


def test_segments_have_no_stride():
    write_features(20)
    config = configure({"layout": "segments", "stride": 8})
    assert lengths(config) == {32 * 16}
    dataset = open_dataset(config)
    assert [set(dataset.labels(f"test/{name}")) for name in TEST] == [{-1}, {-1}, {0}]


@pytest.mark.integration
def test_segments_of_unknown_length_stop_only_what_needs_frame_labels(typed):
    lines(Path("data/Anomaly_Train.txt"), "Abuse/Abuse001_x264.mp4", "Normal_Videos001_x264.mp4")
    annotation = ["Abuse028_x264.mp4  Abuse  1001  1200  -1  -1", "Normal_Videos_003_x264.mp4  Normal  -1  -1  -1  -1"]
    lines(Path("data/Temporal_Anomaly_Annotation.txt"), *annotation)
    Path("data/clips").mkdir()
    for seed, name in enumerate(["Abuse001", "Normal_Videos001", "Abuse028", "Normal_Videos_003"]):
        is_abnormal = (np.arange(32) // 4 == 5) & ("Abuse" in name)  # the frames 1000 to 1199 of 1600
        np.save(f"data/clips/{name}_x264.npy", np.c_[is_abnormal, np.arange(32) + seed].astype("f"))
    Path("idea.py").write_text(ORACLE.replace("[:, 0, 0]", "[:, 0, 0].repeat(video.frames // 32)"))
    clips = {"backend": "import", "provenance": "arnet-segments"}
    config = {"dataset": "ucf_crime", "root": "data", "features": {"clips": clips}, "report": "table", "models": []}

    Path("config.yaml").write_text("{dataset: ucf_crime, root: data}")
    typed("import clips data/clips --provenance arnet-segments")
    typed("export clips --layout sultani --out out")
    assert Path("out/Temporal_Anomaly_Annotation.txt").read_text().splitlines() == annotation

    Path("config.yaml").write_text(json.dumps(config))
    assert "Micro AUC" not in typed("run")
    assert "add frame counts" in typed("export labels --out labels", status=2)
    assert "add frame counts" in typed("export clips --layout rtfm --out rtfm")
    assert not list(Path("rtfm").glob("gt*"))

    lines(Path("counts.txt"), "Abuse028_x264 1600", "Normal_Videos_003_x264 320")
    np.save("row.npy", np.r_[np.arange(1600) // 200 == 5, np.zeros(320)] + np.arange(1920) / 9999)
    audit = json.loads(typed("audit row.npy --config-file config.yaml --list counts.txt --json"))
    assert audit["scorers"][0]["figures"]["micro_auc"]["value"] == 1

    Path("config.yaml").write_text(json.dumps(config | {"models": "idea.py:Oracle"}))
    assert "add frame counts" in typed("run", status=2).splitlines()[-1]
    lines(Path("data/Temporal_Anomaly_Annotation.txt"), f"{annotation[0]} 1600", f"{annotation[1]} 320")
    typed("run")
    assert float(oracle_result(typed)["micro_auc"]) == 1


@pytest.mark.integration
def test_an_unreadable_file_fails_alone(typed):
    write_features()
    configure()
    damaged = Path(f"data/clips/RGBTest/{TEST[1]}.npy")
    intact = damaged.read_bytes()
    damaged.write_bytes(intact[:200])
    for line, status in (("plan", 0), ("run", 1), ("export labels --out labels", 2)):
        assert damaged.name in typed(line, status)
    assert float(oracle_result(typed)["ap"]) == 1 and "2 of 800" in oracle_result(typed)["caveat"]
    assert {path.stem for path in Path("labels").iterdir()} == {TEST[0], TEST[2]}
    damaged.write_bytes(intact)
    assert damaged.name not in typed("run")


@pytest.mark.parametrize("keys", [{}, {"published": {"clips": "data/clips"}}])
def test_flow_never_stands_in_for_rgb(keys):
    write_features()
    write_features(folder="data/clips/Flow")
    Path(f"data/clips/RGBTest/{TEST[1]}.npy").unlink()
    run = open_run(configure(**keys))
    assert [video.files["clips"].parent.name for video in run.videos] == ["RGB", "RGB", "RGBTest", "RGBTest"]
    assert "the flow features are ignored" in run.dataset.notes()[0]


def test_flow_is_read_if_it_is_listed_or_alone():
    write_features()
    write_features(folder="data/clips/Flow")
    lines(Path("data/rgb_test.list"), *(rf"D:\i3d\FlowTest\{name}__0.npy" for name in TEST))
    assert {video.path.parent.name for video in open_dataset(configure()).videos()} == {"Flow", "FlowTest"}
    shutil.rmtree("data")
    write_features(folder="data/clips/Flow")
    assert "the flow features are read" in open_dataset(configure()).notes()[0]


def test_msad_reads_the_network_of_its_lists(tmp_path):
    features(Path("clips"), {"Fire_1_swin": 2, "Fire_2_swin": 2, "Fire_1_i3d": 2})
    for network, expected in (("swin", ["Fire_1_swin", "Fire_2_swin"]), ("i3d", ["Fire_1_i3d"])):
        lines(Path(f"msad-{network}.list"), f"Fire_1_{network}.npy")
        lines(Path(f"msad-{network}-test.list"), f"Fire_2_{network}.npy")
        assert [video.path.stem for video in Msad(tmp_path, tmp_path, labels="none").videos()] == expected
