"""Independent reimplementations of the data loaders of reference trainers.

Those of LBR-SPR and HF2-VAD follow their source code (see `trainers.cubes.files`); the others follow a
description. Nothing here uses the package. Each function takes the export folder and returns what the trainer would
load.
"""

import csv
import json
import pickle
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path

import cv2
import h5py
import joblib
import numpy as np
import scipy.io


@dataclass
class TrainerData:
    """The data that a trainer loads.

    train  (label, features) of each training sample, in order
    test   features of each test sample, in order
    truth  frame labels of all test videos, concatenated
    """

    train: Sequence[tuple[int, np.ndarray]]
    test: Sequence[np.ndarray]
    truth: np.ndarray


def lines(path: Path) -> list[str]:
    return path.read_text().split("\n")[:-1]


def by_line_number(folder: Path, train: str, test: str, truth: str, abnormal: int) -> TrainerData:
    """Load path lists in which only the position gives the label: the first `abnormal` lines are abnormal."""
    listed = [np.load(path) for path in lines(folder / train)]
    return TrainerData(
        [(int(number < abnormal), arrays) for number, arrays in enumerate(listed)],
        [np.load(path) for path in lines(folder / test)],
        np.load(folder / truth),
    )


def rtfm(folder: Path) -> TrainerData:
    """Load as RTFM, which transposes (clips, 10, channels) to (10, clips, channels)."""
    data = by_line_number(
        folder, "ucf_crime-i3d-train-10crop.list", "ucf_crime-i3d-test-10crop.list", "gt-ucf_crime.npy", 1
    )
    data.train = [(label, arrays.transpose(1, 0, 2)) for label, arrays in data.train]
    data.test = [arrays.transpose(1, 0, 2) for arrays in data.test]
    return data


def mgfn(folder: Path) -> TrainerData:
    """Load as RTFM, and append each vector's norm as an extra channel."""
    data = rtfm(folder)
    data.test = [np.concatenate([arrays, np.linalg.norm(arrays, axis=2)[:, :, None]], axis=2) for arrays in data.test]
    return data


def urdmu(folder: Path) -> TrainerData:
    """Load one line per crop, in groups of ten. Normal videos have `Normal` in their file name."""
    data = by_line_number(folder, "ucf_crime_Train.list", "ucf_crime_Test.list", "gt-ucf_crime.npy", 10)
    names = [Path(path).stem.rpartition("_") for path in lines(folder / "ucf_crime_Test.list")]
    assert [(name, len(list(crops))) for name, crops in groupby(names, lambda parts: parts[0])] == [
        (names[0][0], 10),
        (names[-1][0], 10),
    ]
    trained = [Path(path).name for path in lines(folder / "ucf_crime_Train.list")]
    assert [int("Normal" not in name) for name in trained] == [label for label, _ in data.train]
    data.train, data.test = data.train[::10], [np.stack(data.test[:10]), np.stack(data.test[10:])]
    return data


def deepmil(folder: Path) -> TrainerData:
    """Load the center crop, `__0`, which is the only one listed. The others are in the same folder."""
    names = lines(folder / "ucf_crime_test.list")
    assert all(Path(name.replace("__0", f"__{crop}")).exists() for name in names for crop in range(10))
    return by_line_number(folder, "ucf_crime_train.list", "ucf_crime_test.list", "gt-ucf_crime.npy", 1)


def cliptsa(folder: Path) -> TrainerData:
    return by_line_number(folder, "ucf_crime-vit-train.list", "ucf_crime-vit-test.list", "gt-ucf_crime.npy", 1)


def vadclip(folder: Path) -> TrainerData:
    """Load `path,label` tables. Labels come from a fixed list in which `Normal` is 0."""
    words = ("Normal", "Abuse", "Arrest", "Arson")
    train, test = (list(csv.DictReader(lines(folder / f"ucf_crime_{split}.csv"))) for split in ("train", "test"))
    assert [words.index(row["label"]) for row in test] == [2, 0]
    samples = [(int(words.index(row["label"]) > 0), np.load(row["path"])) for row in train]
    return TrainerData(samples[::10], [np.load(row["path"]) for row in test], np.load(folder / "gt_ucf_crime.npy"))


def lagovad(folder: Path) -> TrainerData:
    """Load one JSON list of test videos, with spans as fractions of the video. There is no training list."""
    listed = json.loads((folder / "ucf_crime_test_anno.json").read_text())
    truth = []
    features = [np.load(entry["path"]) for entry in listed]
    for entry, arrays in zip(listed, features, strict=True):
        labels = np.zeros(16 * len(arrays))
        for first, after in entry["anomaly_span"]:
            labels[round(first * len(labels)) : round(after * len(labels))] = 1
        truth.append(labels)
    return TrainerData([], features, np.concatenate(truth))


def arnet(folder: Path) -> TrainerData:
    """Load one folder per video, with split lists of names and labels in two pickles."""
    of_frames, of_videos = (
        pickle.loads((folder / "GT" / f"{name}_label.pickle").read_bytes()) for name in ("frame", "video")
    )
    train, test = lines(folder / "train_split.txt"), lines(folder / "test_split.txt")

    def features(name: str) -> np.ndarray:
        return np.load(folder / "features_video/i3d/rgb" / name / "feature.npy")

    samples = [(int(of_videos[name] == [1.0]), features(name)) for name in train]
    return TrainerData(samples, [features(name) for name in test], np.concatenate([of_frames[name] for name in test]))


def mist(folder: Path) -> TrainerData:
    """Load one HDF5 file. Test lines give the length of normal videos; abnormal videos have a mask."""
    (path,) = (folder / "features").glob("*.h5*")
    with h5py.File(path) as file:
        arrays = {name.removesuffix(".npy"): file[name][:] for name in file if name.endswith(".npy")}
    train = [line.split(",") for line in lines(folder / "SH_Train_new.txt")]
    test = [line.split(",") for line in lines(folder / "SH_Test_NEW.txt")]
    truth = [
        np.load(folder / "test_frame_mask" / f"{name}.npy") if label == "1" else np.zeros(int(rest[0]))
        for name, label, *rest in test
    ]
    samples = [(int(label), arrays[name]) for name, label in train]
    return TrainerData(samples, [arrays[name] for name, *_ in test], np.concatenate(truth))


def sultani(folder: Path) -> TrainerData:
    """Load 32 lines of values per video. Folders give the label, and the annotation gives the intervals."""
    parts = {name: sorted((folder / "features" / name).glob("*_C.txt")) for name in ("abnormal", "normal", "test")}
    truth = []
    for line in lines(folder / "Temporal_Anomaly_Annotation.txt"):
        name, _, *numbers = line.split()
        labels = np.zeros({"Arrest001_x264.mp4": 48, "Normal_Videos_003_x264.mp4": 32}[name])
        for first, last in zip(map(int, numbers[::2]), map(int, numbers[1::2]), strict=True):
            labels[max(first - 1, 0) : max(last, 0)] = 1
        truth.append(labels)
    samples = [(1, np.loadtxt(path)) for path in parts["abnormal"]] + [
        (0, np.loadtxt(path)) for path in parts["normal"]
    ]
    return TrainerData(samples, [np.loadtxt(path) for path in parts["test"]], np.concatenate(truth))


def pose_windows(folder: Path, length: int, stride: int) -> list[np.ndarray]:
    """Return pose windows of shape (length, 17, 3), as STG-NF and GEPC cut them.

    Both sort poses by their frame keys as text, but treat the keys as numbers. Windows start at 0, stride, and so on;
    the last possible one is dropped.
    """
    arrays = []
    for path in sorted(folder.glob("*tracked_person.json")):
        scene, clip = map(int, path.name.split("_")[:2])
        assert (scene, clip) > (0, 0)
        persons = json.loads(path.read_text())
        for person in sorted(persons, key=int):
            frames = persons[person]
            assert sorted(frames) == sorted(frames, key=int), "poses and frame numbers would be mixed up"
            poses = np.array([frames[frame]["keypoints"] for frame in sorted(frames)]).reshape(-1, 17, 3)
            starts = range(0, max(0, len(poses) - length), stride)
            arrays += [poses[start : start + length] for start in starts]
    return arrays


def extracted(videos: Path, boxes: Path, before: int, after: int) -> list[np.ndarray]:
    """Return (cubes, frames, 32, 32, channels) per frame, cropped from flow or image files as both trainers do.

    Frames and boxes of all videos are concatenated, with folders and files sorted as text. The first and last frames of
    a video are repeated as padding.
    """
    arrays = []
    of_frames = iter(np.load(boxes, allow_pickle=True))
    for video in sorted(videos.iterdir(), key=str):
        paths = sorted(video.iterdir(), key=str)
        images = [np.load(path) if path.suffix == ".npy" else cv2.imread(str(path)) for path in paths]
        for number, listed in zip(range(len(images)), of_frames, strict=False):
            window = np.arange(number - before, number + after + 1).clip(0, len(images) - 1)
            corners = np.ceil(np.reshape(listed, (-1, 4))).astype(int).tolist()
            arrays.append(
                np.array(
                    [[cv2.resize(images[i][y1:y2, x1:x2], (32, 32)) for i in window] for x1, y1, x2, y2 in corners]
                )
            )
    assert next(of_frames, None) is None, "there are boxes of more frames"
    return arrays


def lbrspr_training(folder: Path) -> list[tuple[np.ndarray, np.ndarray]]:
    """Return the raw (32, 32, 15) and flow (32, 32, 10) array of each cube, with files sorted numerically."""
    block = folder / "data/avenue_test_set_for_training/block_0_0"
    names = sorted((path.name for path in (block / "raw").iterdir()), key=lambda name: int(name[:-4]))
    cubes = ([np.load(block / part / name) for part in ("raw", "of")] for name in names)
    return [(flat(raw), flat(flow)) for raw, flow in cubes]


def lbrspr_testing(folder: Path) -> list[tuple[np.ndarray, np.ndarray]]:
    """Return each frame's cubes and boxes. The files index both by frame, then by block row and column."""
    data = folder / "data/avenue_test_set_for_testing"
    boxes = np.load(data / "foreground_bbox.npy", allow_pickle=True)
    names = sorted((path.name for path in (data / "raw").iterdir()), key=lambda name: int(name[:-4]))
    cubes = [np.load(data / "raw" / name, allow_pickle=True)[0][0] for name in names]
    return [(arrays, np.reshape(boxes[number][0][0], (-1, 4))) for number, arrays in enumerate(cubes)]


def lbrspr_truth(folder: Path, videos: int) -> list[bool]:
    """Return frame labels from `1_label.mat` onward. A frame is abnormal if any mask pixel is set."""
    masks = folder / "raw_datasets/avenue/ground_truth_demo/testing_label_mask"
    arrays = [scipy.io.loadmat(masks / f"{number + 1}_label.mat")["volLabel"] for number in range(videos)]
    return [bool(mask.max() > 0) for mask in np.concatenate(arrays, axis=1)[0]]


def hf2vad_truth(folder: Path) -> np.ndarray:
    """Return the concatenated labels of all videos. The file is a pickle despite its name."""
    path = folder / "data/avenue/ground_truth_demo/gt_label.json"
    return np.concatenate(list(pickle.loads(path.read_bytes()).values()), axis=0)


def hf2vad_samples(folder: Path, split: str) -> list[tuple[np.ndarray, np.ndarray, np.ndarray, int]]:
    """Return each sample's frames (32, 32, 15), flow (32, 32, 8), box and frame index. The first flow is dropped."""
    samples = []
    for path in sorted((folder / "data/avenue" / split / "chunked_samples").iterdir()):
        chunk = joblib.load(path)
        for number in range(len(chunk["sample_id"])):
            flow = flat(chunk["motion"][number][1:])
            box = chunk["bbox"][number].astype(np.float32)
            samples.append((flat(chunk["appearance"][number]), flow, box, int(chunk["pred_frame"][number][-1])))
    return samples


def flat(cube: np.ndarray) -> np.ndarray:
    """Reshape (frames, height, width, channels) to (height, width, frames * channels)."""
    return cube.transpose(1, 2, 0, 3).reshape(*cube.shape[1:3], -1)
