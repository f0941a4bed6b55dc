"""How published trainers open their files: the rules of their loaders, written anew.

Those of LBR-SPR and HF2-VAD follow their source (see `features.exchange.export.cube_files`), the others a description.
Nothing here uses the package. Each function takes the folder that we export to, and returns what the trainer would see.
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
class Seen:
    """What a trainer sees.

    train   (label, features) of each training sample, in its order
    test    features of each test sample, in its order
    truth   the label of each test frame, all videos in a row
    """

    train: Sequence[tuple[int, np.ndarray]]
    test: Sequence[np.ndarray]
    truth: np.ndarray


def lines(path: Path) -> list[str]:
    return path.read_text().split("\n")[:-1]


def by_line_number(folder: Path, train: str, test: str, truth: str, abnormal: int) -> Seen:
    """The first `abnormal` lines of the training list are abnormal; nothing else says so."""
    listed = [np.load(path) for path in lines(folder / train)]
    return Seen(
        [(int(number < abnormal), found) for number, found in enumerate(listed)],
        [np.load(path) for path in lines(folder / test)],
        np.load(folder / truth),
    )


def rtfm(folder: Path) -> Seen:
    """(clips, 10, channels) is turned into (10, clips, channels)."""
    seen = by_line_number(
        folder, "ucf_crime-i3d-train-10crop.list", "ucf_crime-i3d-test-10crop.list", "gt-ucf_crime.npy", 1
    )
    seen.train = [(label, found.transpose(1, 0, 2)) for label, found in seen.train]
    seen.test = [found.transpose(1, 0, 2) for found in seen.test]
    return seen


def mgfn(folder: Path) -> Seen:
    """As RTFM; the length of each vector becomes a channel more."""
    seen = rtfm(folder)
    seen.test = [np.concatenate([found, np.linalg.norm(found, axis=2)[:, :, None]], axis=2) for found in seen.test]
    return seen


def urdmu(folder: Path) -> Seen:
    """A line for each crop; the scores of ten lines after each other are averaged. Normal files are called so."""
    seen = by_line_number(folder, "ucf_crime_Train.list", "ucf_crime_Test.list", "gt-ucf_crime.npy", 10)
    names = [Path(path).stem.rpartition("_") for path in lines(folder / "ucf_crime_Test.list")]
    assert [(name, len(list(crops))) for name, crops in groupby(names, lambda parts: parts[0])] == [
        (names[0][0], 10),
        (names[-1][0], 10),
    ]
    trained = [Path(path).name for path in lines(folder / "ucf_crime_Train.list")]
    assert [int("Normal" not in name) for name in trained] == [label for label, _ in seen.train]
    seen.train, seen.test = seen.train[::10], [np.stack(seen.test[:10]), np.stack(seen.test[10:])]
    return seen


def deepmil(folder: Path) -> Seen:
    """Only the centre crop is listed, `__0`; the others lie beside it."""
    names = lines(folder / "ucf_crime_test.list")
    assert all(Path(name.replace("__0", f"__{crop}")).exists() for name in names for crop in range(10))
    return by_line_number(folder, "ucf_crime_train.list", "ucf_crime_test.list", "gt-ucf_crime.npy", 1)


def cliptsa(folder: Path) -> Seen:
    return by_line_number(folder, "ucf_crime-vit-train.list", "ucf_crime-vit-test.list", "gt-ucf_crime.npy", 1)


def vadclip(folder: Path) -> Seen:
    """Tables `path,label`; the class is a word of a fixed list, in which `Normal` is 0."""
    words = ("Normal", "Abuse", "Arrest", "Arson")
    train, test = (list(csv.DictReader(lines(folder / f"ucf_crime_{split}.csv"))) for split in ("train", "test"))
    assert [words.index(row["label"]) for row in test] == [2, 0]
    samples = [(int(words.index(row["label"]) > 0), np.load(row["path"])) for row in train]
    return Seen(samples[::10], [np.load(row["path"]) for row in test], np.load(folder / "gt_ucf_crime.npy"))


def lagovad(folder: Path) -> Seen:
    """One JSON list of test videos; spans are shares of the video. There is no list for training."""
    listed = json.loads((folder / "ucf_crime_test_anno.json").read_text())
    truth = []
    features = [np.load(entry["path"]) for entry in listed]
    for entry, found in zip(listed, features, strict=True):
        labels = np.zeros(16 * len(found))
        for first, after in entry["anomaly_span"]:
            labels[round(first * len(labels)) : round(after * len(labels))] = 1
        truth.append(labels)
    return Seen([], features, np.concatenate(truth))


def arnet(folder: Path) -> Seen:
    """A folder for each video, splits by name, labels in two pickles."""
    of_frames, of_videos = (
        pickle.loads((folder / "GT" / f"{name}_label.pickle").read_bytes()) for name in ("frame", "video")
    )
    train, test = lines(folder / "train_split.txt"), lines(folder / "test_split.txt")

    def features(name: str) -> np.ndarray:
        return np.load(folder / "features_video/i3d/rgb" / name / "feature.npy")

    samples = [(int(of_videos[name] == [1.0]), features(name)) for name in train]
    return Seen(samples, [features(name) for name in test], np.concatenate([of_frames[name] for name in test]))


def mist(folder: Path) -> Seen:
    """One HDF5 file; test lines of normal videos hold their length, abnormal videos have a mask."""
    (path,) = (folder / "features").glob("*.h5*")
    with h5py.File(path) as file:
        found = {name.removesuffix(".npy"): file[name][:] for name in file if name.endswith(".npy")}
    train = [line.split(",") for line in lines(folder / "SH_Train_new.txt")]
    test = [line.split(",") for line in lines(folder / "SH_Test_NEW.txt")]
    truth = [
        np.load(folder / "test_frame_mask" / f"{name}.npy") if label == "1" else np.zeros(int(rest[0]))
        for name, label, *rest in test
    ]
    samples = [(int(label), found[name]) for name, label in train]
    return Seen(samples, [found[name] for name, *_ in test], np.concatenate(truth))


def sultani(folder: Path) -> Seen:
    """32 lines of numbers for each video; folders say what it is, and the annotation when something happens."""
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
    return Seen(samples, [np.loadtxt(path) for path in parts["test"]], np.concatenate(truth))


def pose_windows(folder: Path, length: int, stride: int) -> list[np.ndarray]:
    """(length, 17, 3) of each window. STG-NF and GEPC sort the poses by the text of their frames, and count by number.

    Of n poses, windows begin at 0, stride, ..., and the last possible one is left out.
    """
    found = []
    for path in sorted(folder.glob("*tracked_person.json")):
        scene, clip = map(int, path.name.split("_")[:2])
        assert (scene, clip) > (0, 0)
        persons = json.loads(path.read_text())
        for person in sorted(persons, key=int):
            frames = persons[person]
            assert sorted(frames) == sorted(frames, key=int), "poses and frame numbers would be mixed up"
            poses = np.array([frames[frame]["keypoints"] for frame in sorted(frames)]).reshape(-1, 17, 3)
            starts = range(0, max(0, len(poses) - length), stride)
            found += [poses[start : start + length] for start in starts]
    return found


def extracted(videos: Path, boxes: Path, before: int, after: int) -> list[np.ndarray]:
    """(cubes, frames, 32, 32, channels) of each frame, cut out of files of flow or pictures as both authors cut them.

    Frames of all videos stand in a row, folders and files sorted as text; so do the boxes. Outside a video, its first
    or last frame is repeated.
    """
    found = []
    of_frames = iter(np.load(boxes, allow_pickle=True))
    for video in sorted(videos.iterdir(), key=str):
        paths = sorted(video.iterdir(), key=str)
        images = [np.load(path) if path.suffix == ".npy" else cv2.imread(str(path)) for path in paths]
        for number, listed in zip(range(len(images)), of_frames, strict=False):
            window = np.arange(number - before, number + after + 1).clip(0, len(images) - 1)
            corners = np.ceil(np.reshape(listed, (-1, 4))).astype(int).tolist()
            found.append(
                np.array(
                    [[cv2.resize(images[i][y1:y2, x1:x2], (32, 32)) for i in window] for x1, y1, x2, y2 in corners]
                )
            )
    assert next(of_frames, None) is None, "there are boxes of more frames"
    return found


def lbrspr_training(folder: Path) -> list[tuple[np.ndarray, np.ndarray]]:
    """(32, 32, 15) and (32, 32, 10) of each cube, files sorted by number."""
    block = folder / "data/avenue_test_set_for_training/block_0_0"
    names = sorted((path.name for path in (block / "raw").iterdir()), key=lambda name: int(name[:-4]))
    cubes = ([np.load(block / part / name) for part in ("raw", "of")] for name in names)
    return [(flat(raw), flat(flow)) for raw, flow in cubes]


def lbrspr_testing(folder: Path) -> list[tuple[np.ndarray, np.ndarray]]:
    """The cubes and the boxes of each frame; both are indexed by frame, then by row and column of the block."""
    data = folder / "data/avenue_test_set_for_testing"
    boxes = np.load(data / "foreground_bbox.npy", allow_pickle=True)
    names = sorted((path.name for path in (data / "raw").iterdir()), key=lambda name: int(name[:-4]))
    cubes = [np.load(data / "raw" / name, allow_pickle=True)[0][0] for name in names]
    return [(found, np.reshape(boxes[number][0][0], (-1, 4))) for number, found in enumerate(cubes)]


def lbrspr_truth(folder: Path, videos: int) -> list[bool]:
    """`1_label.mat` to the number of videos, joined; a frame is abnormal if a pixel of its mask is."""
    masks = folder / "raw_datasets/avenue/ground_truth_demo/testing_label_mask"
    found = [scipy.io.loadmat(masks / f"{number + 1}_label.mat")["volLabel"] for number in range(videos)]
    return [bool(mask.max() > 0) for mask in np.concatenate(found, axis=1)[0]]


def hf2vad_truth(folder: Path) -> np.ndarray:
    """A pickle, in spite of its name: the labels of all videos, joined in their order."""
    path = folder / "data/avenue/ground_truth_demo/gt_label.json"
    return np.concatenate(list(pickle.loads(path.read_bytes()).values()), axis=0)


def hf2vad_samples(folder: Path, split: str) -> list[tuple[np.ndarray, np.ndarray, np.ndarray, int]]:
    """(32, 32, 15), (32, 32, 8), box and frame of each sample: the first of five flows is dropped."""
    samples = []
    for path in sorted((folder / "data/avenue" / split / "chunked_samples").iterdir()):
        chunk = joblib.load(path)
        for number in range(len(chunk["sample_id"])):
            flow = flat(chunk["motion"][number][1:])
            box = chunk["bbox"][number].astype(np.float32)
            samples.append((flat(chunk["appearance"][number]), flow, box, int(chunk["pred_frame"][number][-1])))
    return samples


def flat(cube: np.ndarray) -> np.ndarray:
    """(frames, height, width, channels) as (height, width, frames * channels)."""
    return cube.transpose(1, 2, 0, 3).reshape(*cube.shape[1:3], -1)
