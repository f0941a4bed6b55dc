"""Split lists and annotation files in their official layouts, with synthetic content."""

from pathlib import Path

import pytest

from features.datasets.base import NORMAL, Annotation
from features.datasets.benchmarks.base_weak import WeakDataset
from features.datasets.benchmarks.msad import Msad
from features.datasets.benchmarks.shanghaitech_weak import ShanghaiTechWeak
from features.datasets.benchmarks.ucf_crime import UcfCrime
from features.datasets.benchmarks.ucsd import Ucsd
from features.datasets.benchmarks.xd_violence import XdViolence
from features.errors import DatasetError
from tests.datasets import layouts
from tests.datasets.weak_layouts import by_id, features, ids, lines

ABUSE, NORMAL_TRAIN = "Abuse001_x264", "Normal_Videos066_x264"
ARSON, NORMAL_TEST = "Arson022_x264", "Normal_Videos_872_x264"
ABNORMAL_MOVIE, NORMAL_MOVIE = (
    "Bad.Boys.1995__#00-26-51_00-27-53_label_B2-0-0",
    "wanted.2008__#01-26-25_01-27-00_label_A",
)
BLAST, STREET = "v=S-7rRLrxnVQ__#1_label_G-B2-0", "v=u5SF4SlqNDQ__#00-00-00_00-01-00_label_A"


def crops(folder: str, names: tuple[str, ...], count: int, more: tuple[str, ...] = ("", "")) -> list[str]:
    """Return one line per crop of each video."""
    return [f"{folder}{name}__{crop}.npy{end}" for name, end in zip(names, more, strict=True) for crop in range(count)]


def open_dataset(kind: type[WeakDataset], root: Path, names: tuple[str, ...], **options: object) -> WeakDataset:
    """Open the dataset with two clips of features per video."""
    features(root / "clips", dict.fromkeys(names, 2))
    return kind(root, root / "work", **options)


@pytest.mark.parametrize("name, listed", [
    ("Anomaly_Train.txt", [f"Abuse/{ABUSE}.mp4", f"Training_Normal_Videos_Anomaly/{NORMAL_TRAIN}.mp4"]),
    ("ucf-i3d.list", [f"G:\\UCF_Train_ten_crop_i3d\\{name}_i3d.npy" for name in (ABUSE, NORMAL_TRAIN)]),
    ("UCF_Train.list", crops("dataset/Abuse/", (ABUSE, NORMAL_TRAIN), 10)),
    ("ucf_CLIP_rgb.csv", ["path,label", *crops("/home/x/UCF/", (ABUSE, NORMAL_TRAIN), 10, (",Abuse", ",Normal"))]),
], ids=lambda value: value if isinstance(value, str) else "")  # fmt: skip
def test_training_lists_of_ucf_crime(tmp_path: Path, name: str, listed: list[str]) -> None:
    lines(tmp_path / "list" / name, *listed)
    lines(tmp_path / "list" / "Temporal_Anomaly_Annotation.txt", f"{ARSON}.mp4  Arson  5  10  -1  -1  ")
    videos = by_id(open_dataset(UcfCrime, tmp_path, (ABUSE, NORMAL_TRAIN, ARSON)))
    assert {name: video.annotation.category for name, video in videos.items()} == {
        f"train/{ABUSE}": "Abuse", f"train/{NORMAL_TRAIN}": NORMAL, f"test/{ARSON}": "Arson"
    }  # fmt: skip


@pytest.mark.parametrize("name, listed, frames", [
    ("Temporal_Anomaly_Annotation.txt",
     [f"{ARSON}.mp4  Arson  350  400  -1  -1  ", f"{NORMAL_TEST}.mp4  Normal  -1  -1  -1  -1  "], (32, 32)),
    ("Temporal_Anomaly_Annotation_for_Testing_Videos.txt",
     [f"{ARSON}.mp4  Arson  350  400  -1  -1  ", f"{NORMAL_TEST}.mp4  Normal  -1  -1  -1  -1  "], (32, 32)),
    ("Temporal_Anomaly_Annotation_New.txt",
     [f"{ARSON}.mp4\tArson\t350\t400\t-1\t-1\t864", f"{NORMAL_TEST}.mp4\tNormal\t-1\t-1\t-1\t-1\t510"], (864, 510)),
    ("UCF_Annotation.txt",
     [f"Arson/{ARSON}.mp4 864 Arson 350 400 -1 -1 ",
      f"Testing_Normal_Videos_Anomaly/{NORMAL_TEST}.mp4 510 Normal -1 -1 -1 -1 "], (864, 510)),
    ("UCF_Annotation.txt",
     [f"Arson/{ARSON}.mp4 -1 Arson 350 400 -1 -1 ", f"x/{NORMAL_TEST}.mp4 510 Normal -1 -1 -1 -1 "], (32, 510)),
    ("test_annotation.json",
     [f'[{{"name": "{ARSON}", "class": "Arson", "intervals": [[350, 400]], "frames": 864}},'
      f'{{"name": "{NORMAL_TEST}", "class": "Normal", "intervals": [], "frames": 510}}]'], (864, 510)),
])  # fmt: skip
def test_annotations_of_ucf_crime(tmp_path: Path, name: str, listed: list[str], frames: tuple[int, int]) -> None:
    lines(tmp_path / name, *listed)
    videos = by_id(open_dataset(UcfCrime, tmp_path, (ARSON, NORMAL_TEST)))
    assert [video.annotation for video in videos.values()] == [Annotation("Arson", ((349, 400),)), Annotation(NORMAL)]
    assert tuple(video.recording.frames for video in videos.values()) == frames


def test_all_ucf_crime_archives_as_extracted(tmp_path: Path) -> None:
    """The normal videos for event recognition share their names with test videos."""
    lists, annotation_folder = (
        tmp_path / "UCF_Crimes-Train-Test-Split",
        "Temporal_Anomaly_Annotation_For_Testing_Videos",
    )
    training = ("Abuse/Abuse001_x264.mp4", f"Training_Normal_Videos_Anomaly/{NORMAL_TRAIN}.mp4")
    lines(lists / "Anomaly_Detection_splits" / "Anomaly_Train.txt", *training, ends="\r\n")
    normal = [f"Normal_Videos_{number:03d}_x264" for number in (3, 6, 10)]
    annotated = [
        f"{ARSON}.mp4  Arson  350  400  -1  -1  ",
        *(f"{name}.mp4  Normal  -1  -1  -1  -1  " for name in normal),
    ]
    lines(tmp_path / annotation_folder / "Txt_formate" / "Temporal_Anomaly_Annotation.txt", *annotated)
    events = "Normal_Videos_for_Event_Recognition/Normal_Videos_for_Event_Recognition"
    layouts.files(
        tmp_path,
        *(f"Anomaly-Videos-Part-1/Abuse/{ABUSE}.mp4", f"Anomaly-Videos-Part-1/Arson/{ARSON}.mp4"),
        f"Training-Normal-Videos-Part-1/{NORMAL_TRAIN}.mp4",
        *(f"{folder}/{name}.mp4" for name in normal for folder in (events, "Testing_Normal_Videos_Anomaly")),
        *(f"{events}/{NORMAL_TRAIN}.mp4", f"{events}/Normal_Videos_999_x264.mp4", "copy/Normal_Videos_999_x264.mp4"),
    )
    videos = by_id(UcfCrime(tmp_path, tmp_path / "work"))
    assert list(videos) == [f"train/{ABUSE}", f"train/{NORMAL_TRAIN}", f"test/{ARSON}", *(f"test/{n}" for n in normal)]
    assert {video.path.parent.name for video in videos.values()} == {
        "Abuse", "Arson", "Training-Normal-Videos-Part-1", "Testing_Normal_Videos_Anomaly"
    }  # fmt: skip


def test_ambiguous_duplicates_are_reported_once(tmp_path: Path) -> None:
    lines(
        tmp_path / "Temporal_Anomaly_Annotation.txt", f"{ARSON}.mp4 Arson 5 10 -1 -1", "Abuse028_x264 Abuse 5 10 -1 -1"
    )
    layouts.files(tmp_path, *(f"{disk}/{name}.mp4" for disk in "ab" for name in (ARSON, "Abuse028_x264")))
    with pytest.raises(DatasetError, match=r"are both video .* \(and 1 more duplicate name\); set 'root'"):
        UcfCrime(tmp_path, tmp_path / "work").videos()


@pytest.mark.parametrize("train, test", [
    (("SH_Train_new.txt", ["01_0014,1", "01_002,0"]), ("SH_Test_NEW.txt", ["01_001,0,700", "01_0015,1,-1"])),
    (("SH_Train_new.txt", ["01_0014,1", "01_002,0"]), ("SH_Test_NEW.txt", ["01_001,0,700", "01_0015,1,700"])),
])  # fmt: skip
def test_mist_lists_give_no_length_for_abnormal_videos(
    tmp_path: Path, train: tuple[str, list[str]], test: tuple[str, list[str]]
) -> None:
    for name, listed in (train, test):
        lines(tmp_path / "data" / name, *listed)
    videos = by_id(open_dataset(ShanghaiTechWeak, tmp_path, ("01_0014", "01_002", "01_001", "01_0015"), labels="none"))
    assert {name: video.recording.frames for name, video in videos.items()} == {
        "train/01_0014": 32, "train/01_002": 32, "test/01_001": 700, "test/01_0015": 32
    }  # fmt: skip


@pytest.mark.parametrize("annotation", ["annotations.txt", "XD_Annotation.txt"])
@pytest.mark.parametrize("train, test, head, ends, count", [
    ("rgb.list", "rgb_test.list", [], ("", ""), 5),
    ("XD_Train.list", "XD_Test.list", [], ("", ""), 5),
    ("xd_CLIP_rgb.csv", "xd_CLIP_rgbtest.csv", ["path,label"], (",B2-0-0", ",A"), 10),
])  # fmt: skip
def test_lists_of_xd_violence(
    tmp_path: Path, annotation: str, train: str, test: str, head: list[str], ends: tuple[str, str], count: int
) -> None:
    lines(
        tmp_path / "list" / train, *head, *crops("E:/XD/i3d-features/RGB/", (ABNORMAL_MOVIE, NORMAL_MOVIE), count, ends)
    )
    lines(tmp_path / "list" / test, *head, *crops("/media/x/RGBTest/", (BLAST, STREET), count, ends))
    lines(tmp_path / "list" / annotation, f"{BLAST} 3 10 20 30")
    videos = by_id(open_dataset(XdViolence, tmp_path, (ABNORMAL_MOVIE, NORMAL_MOVIE, BLAST, STREET)))
    assert {name: video.annotation for name, video in videos.items()} == {
        f"train/{ABNORMAL_MOVIE}": Annotation("shooting"), f"train/{NORMAL_MOVIE}": Annotation(NORMAL),
        f"test/{BLAST}": Annotation("explosion", ((3, 10), (20, 30))), f"test/{STREET}": Annotation(NORMAL),
    }  # fmt: skip


def test_msad_name_lists(tmp_path: Path) -> None:
    lines(tmp_path / "msad_train.txt", "Assault_1", "MSAD_normal_street_highview3")
    lines(tmp_path / "msad_test.txt", "Fire_2", "MSAD_normal_testing_1")
    head = "name,scenario,total frames,starting frame of anomaly,ending frame of anomaly"
    lines(tmp_path / "anomaly_annotation.csv", head, "Fire_2,shop,40,5,20", "MSAD_normal_testing_1,shop,40,-1,-1")
    names = ("Assault_1", "MSAD_normal_street_highview3", "Fire_2", "MSAD_normal_testing_1")
    dataset = open_dataset(Msad, tmp_path, names)
    assert [name.split("/")[1] for name in ids(dataset)] == list(names)
    assert by_id(dataset)["test/Fire_2"].annotation == Annotation("Fire", ((4, 20),))


@pytest.mark.parametrize("name", ["UCSDped2.mat", "ped2.mat"])
def test_intervals_of_ucsd_in_matlab_files(tmp_path: Path, name: str) -> None:
    layouts.ucsd(tmp_path, {1: 2}, {1: 3})
    layouts.interval_cells(tmp_path / "Test" / name, [[(51, 170)], *[[(1, 2)]] * 11])
    assert Ucsd(tmp_path, tmp_path / "work").labels("Test/Test001").sum() == 120
