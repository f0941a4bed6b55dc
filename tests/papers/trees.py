"""Each paper's datasets in their publishers' layouts, as a few synthetic videos of a bright block that walks."""

import json
from functools import partial
from pathlib import Path

import av
import numpy as np
from PIL import Image

from tests.datasets.layouts import vol_label
from tests.datasets.weak_layouts import lines, pickled

SIZE = (32, 32)  # one tile, so that the probe for missed people costs nothing
AVENUE_SIZE = (32, 56)  # LBR-SPR drops boxes below 1,600 pixels
UCSD_SIZES = {"ped1": (158, 238), "ped2": (240, 360)}


def frames(count, seed, size=SIZE):
    images = np.repeat(np.random.default_rng(seed).integers(40, 90, (1, *size, 3), np.uint8), count, axis=0)
    for number, image in enumerate(images):
        image[4:16, number % 27 : number % 27 + 5] = 230
    return images


def labels(count):
    return (np.arange(count) >= count // 2).astype(np.uint8)


def masks(count, size=SIZE):
    stack = np.zeros((count, *size), np.uint8)
    stack[labels(count) > 0, : size[0] // 2, : size[1] // 2] = 255
    return stack


def in_new_folder(path):
    path.parent.mkdir(parents=True, exist_ok=True)
    return path


def write_video(path, count, seed, size=SIZE):
    with av.open(str(in_new_folder(path)), "w") as file:
        stream = file.add_stream("mpeg4", rate=25, height=size[0], width=size[1])
        for image in frames(count, seed, size):
            file.mux(stream.encode(av.VideoFrame.from_ndarray(image)))
        file.mux(stream.encode())


def write_images(folder, images, name, first=0):
    for number, image in enumerate(images, first):
        Image.fromarray(image).save(in_new_folder(folder / name.format(number)))


def ucsd(root, count, part="ped2", training=False):
    """A training clip must have its official length. The archive has masks for only some clips of Ped1."""
    base = root / "UCSD_Anomaly_Dataset.v1p2" / f"UCSD{part}"
    if training:
        write_images(base / "Train/Train001", frames(120, 0), "{:03}.tif", 1)
    for number in range(1, 5):
        write_images(base / f"Test/Test{number:03}", frames(count, number), "{:03}.tif", 1)
        places = [base / "Test"] * (part == "ped2" or number == 3) + [root / "UCSD_Ped1"] * (part == "ped1")
        for place in places:
            write_images(place / f"Test{number:03}_gt", masks(count, UCSD_SIZES[part]), "{:03}.bmp", 1)


def avenue(root, count):
    write_video(root / "Avenue Dataset/training_videos/12.avi", count, 0, AVENUE_SIZE)
    for seed, number in enumerate((8, 21), 1):
        write_video(root / f"Avenue Dataset/testing_videos/{number:02}.avi", count, seed, AVENUE_SIZE)
        vol_label(root / f"ground_truth_demo/testing_label_mask/{number}_label.mat", labels(count))


def shanghaitech(root, count, normal=("01_002",), abnormal=("01_0014",)):
    base = root / "shanghaitech"
    for seed, name in enumerate(normal):
        write_video(base / f"training/videos/{name}.avi", count, seed)
    for seed, name in enumerate(abnormal, 2):
        write_images(base / "testing/frames" / name, frames(count, seed), "{:03}.jpg")
        np.save(in_new_folder(base / f"testing/test_frame_mask/{name}.npy"), labels(count))
        np.save(in_new_folder(base / f"testing/test_pixel_mask/{name}.npy"), masks(count) // 255)


def shanghaitech_weak(root, count):
    shanghaitech(root, count, ("01_001", "01_002"), ("01_0014", "01_0015"))
    lines(root / "SH_Train.txt", "01_0014", "01_002")
    lines(root / "SH_Test.txt", "01_001", "01_0015")


def ubnormal(root, count):
    for seed, (kind, split) in enumerate([("normal", "training"), ("abnormal", "training"), ("abnormal", "test")]):
        name = f"{kind}_scene_1_scenario_{seed + 1}"
        write_video(root / f"Scene1/{name}.mp4", count, seed)
        lines(root / f"scripts/{kind}_{split}_video_names.txt", name)
        annotations = root / f"Scene1/{name}_annotations"
        write_images(annotations, np.ones((count, *SIZE), np.uint8), name + "_{:04}_gt.png")
        if kind == "abnormal":
            lines(annotations / f"{name}_tracks.txt", f"1,{count // 2 if split == 'test' else 0},{count - 1}")


def njust(root, count):
    for seed, split in enumerate(("train", "test")):
        write_video(root / split / "videos/1.mp4", count, seed)
    np.save(in_new_folder(root / "test/mask/1.npy"), labels(count))


def aihub(root, count):
    write_video(root / "1.Training/C021_A20_SY15_P01_S01_01DAS.mp4", count, 0)
    write_video(video := root / "2.Validation/C021_A20_SY15_P01_S02_01DAS.mp4", count, 1)
    block = {"block_detail": "A20", "start_frame_index": count // 2, "end_frame_index": count - 1}
    lines(video.with_suffix(".json"), json.dumps({"file": [{"videos": {"block_information": [block]}}]}))


def ucf_crime(root, count):
    train = ["Arrest/Arrest002_x264.mp4", "Training_Normal_Videos_Anomaly/Normal_Videos001_x264.mp4"]
    test = ["Arrest/Arrest001_x264.mp4", "Testing_Normal_Videos_Anomaly/Normal_Videos_003_x264.mp4"]
    for seed, name in enumerate([*train, *test, "z_Normal_Videos_event/Normal_Videos_003_x264.mp4"]):
        write_video(root / "UCF_Crimes/Videos" / name, count, seed)
    lines(root / "UCF_Crimes/Anomaly_Detection_splits/Anomaly_Train.txt", *train)
    lines(
        root / "Temporal_Anomaly_Annotation.txt",
        f"Arrest001_x264.mp4  Arrest  {count // 2} {count}  -1  -1",
        "Normal_Videos_003_x264.mp4  Normal  -1  -1  -1  -1",
    )


def lad_files(folder, train, test):
    """Write LAD's lists and pickles from name -> frame labels, with the names and lengths of the authors' scripts."""
    lines(folder / "train_split.txt", *train)
    lines(folder / "test_split.txt", *test)
    videos = train | test
    pickled(folder / "GT/frame_label_IET.pickle", {name: each[None].astype(float) for name, each in videos.items()})
    pickled(folder / "GT/video_label_IET.pickle", {name: int(each.any()) for name, each in videos.items()})


def lad2000(root, count):
    train, test = (
        {f"v_{kind}_a_s001_c001": labels(count), f"v_{kind}_n_s001_c001": np.zeros(count - 1)}
        for kind in ("Crash", "Fire")
    )
    for seed, name in enumerate(train | test):
        write_video(root / "LAD2000/videos" / name.split("_")[1] / f"{name}.avi", count, seed)
    lad_files(root / "LAD2000", train, test)


def lad_avenue(root, count):
    avenue(root / "Avenue", count)
    train = {"Avenue_a_08": labels(count), "Avenue_n_12": np.zeros(count)}
    lad_files(root / "Avenue", train, {"Avenue_a_21": labels(count)})


def lad_ped2(root, count):
    ucsd(root, count, training=True)
    train = {"UCSDPed2_a_001": labels(count), "UCSDPed2_n_001": np.zeros(120)}
    lad_files(root / "UCSDPed2", train, {"UCSDPed2_a_004": labels(count)})


def lad_shanghaitech(root, count):
    shanghaitech_weak(root, count)
    normal, abnormal = np.zeros(count // 16 * 16), labels(count)
    lad_files(root / "shanghaitech", {"01_0014": abnormal, "01_002": normal}, {"01_001": normal, "01_0015": abnormal})


def lad_ucf_crime(root, count):
    ucf_crime(root / "UCF_Crime", count)
    train = {"Arrest002_x264": np.ones(count // 16 * 16), "Normal_Videos001_x264": np.zeros(count // 16 * 16)}
    lad_files(root / "UCF_Crime", train, {"Arrest001_x264": labels(count), "Normal_Videos_003_x264": np.zeros(count)})


# The dataset's name in commands -> its config value and its writer.
TREES = {
    "ucsdped1": ("{name: ucsd, part: ped1, labels: masks}", partial(ucsd, part="ped1")),
    "ucsdped2": ("ucsd", partial(ucsd, training=True)),
    "avenue": ("avenue", avenue),
    "shanghaitech": ("shanghaitech", shanghaitech),
    "shanghaitech-hr": ("shanghaitech-hr", shanghaitech),
    "shanghaitech-weak": ("shanghaitech-weak", shanghaitech_weak),
    "ubnormal": ("ubnormal", ubnormal),
    "njust": ("njust", njust),
    "aihub": ("aihub", aihub),
    "ucf_crime": ("ucf_crime", ucf_crime),
    "lad2000": ("lad2000", lad2000),
    "lad2000-avenue": ("{name: lad2000, part: Avenue}", lad_avenue),
    "lad2000-ucsdped2": ("{name: lad2000, part: UCSDPed2}", lad_ped2),
    "lad2000-shanghaitech": ("{name: lad2000, part: shanghaitech}", lad_shanghaitech),
    "lad2000-ucf_crime": ("{name: lad2000, part: UCF_Crime}", lad_ucf_crime),
}


def write_tree(folder: Path, name: str, count: int = 20) -> list[str]:
    """Write a dataset with `count` frames per video, unless it exists. Returns the words of --config that select it."""
    (dataset, write), root = TREES[name], folder / f"{name}-{count}"
    if not root.exists():
        write(root, count)
    return [f"dataset={dataset}", f"root={root}"]
