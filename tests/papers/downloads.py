"""What each source of a dataset delivers, and nothing more, as a few synthetic files."""

import json
import shutil
from functools import partial

import numpy as np

from features.config.files.yaml_loader import parse_key_values
from features.config.schema import load_config
from features.installation import find_config_file
from features.pipeline.planning.run_loader import open_dataset
from tests.datasets import posed_layouts
from tests.datasets.weak_layouts import features, lines
from tests.papers import trees

FRAMES = 32
LABELS = trees.labels(FRAMES)
UBNORMAL = {
    "normal_training": "normal_scene_1_scenario_1",
    "abnormal_training": "abnormal_scene_1_scenario_2",
    "abnormal_test": "abnormal_scene_1_scenario_3",
    "normal_test": "normal_scene_1_scenario_4",
    "normal_validation": "normal_scene_1_scenario_5",
    "abnormal_validation": "abnormal_scene_1_scenario_6",
}
# Dataset -> its abnormal and normal training video, then its abnormal and normal test video.
WEAK = {
    "shanghaitech-weak": ("01_0014", "01_002", "01_0015", "01_001"),
    "ucf_crime": ("Arrest002_x264", "Normal_Videos001_x264", "Arrest001_x264", "Normal_Videos_003_x264"),
    "xd_violence": ("a__#1_label_B1-0-0", "b__#1_label_A", "c__#1_label_B1-0-0", "d__#1_label_A"),
    "lad2000": ("v_Crash_a_s001_c001", "v_Crash_n_s001_c001", "v_Fire_a_s001_c001", "v_Fire_n_s001_c001"),
    "lad2000-avenue": ("Avenue_a_08", "Avenue_n_12", "Avenue_a_21"),
    "lad2000-ucsdped2": ("UCSDPed2_a_001", "UCSDPed2_n_001", "UCSDPed2_a_004"),
}
WEAK |= {"lad2000-shanghaitech": WEAK["shanghaitech-weak"], "lad2000-ucf_crime": WEAK["ucf_crime"]}


def dataset_of(config, *settings):
    return open_dataset(load_config(find_config_file(config), **parse_key_values(settings)))


def random_poses(name):
    """Return one person's keypoints in each frame of a clip, as lists of 17 times x, y and score."""
    rng = np.random.default_rng(list(name.encode()))
    return rng.uniform([8, 2, 0.5], [20, 30, 1], (FRAMES, 17, 3)).reshape(FRAMES, -1).tolist()


def tracked(folder, name):
    track = {f"{frame:04}": {"keypoints": pose, "scores": 2.0} for frame, pose in enumerate(random_poses(name))}
    lines(folder / f"{name}{posed_layouts.ENDING}", json.dumps({"1": track}))


def part_of(write, *names):
    """Return a writer of only these entries of a tree."""

    def write_part(root):
        write(whole := root / ".whole", FRAMES)
        for name in names:
            (whole / name).rename(root / (whole / name).name)
        shutil.rmtree(whole)

    return write_part


def ucsd(root, count):
    for part in ("ped1", "ped2"):
        trees.ucsd(root, count, part, training=part == "ped2")


def ucf_crime(root):
    part_of(trees.ucf_crime, "UCF_Crimes")(root)
    lines(root / "UCF_Crimes/Anomaly_Detection_splits/Anomaly_Train.txt")


def tracked_poses(base):
    tracked(base / "pose/train", "01_002")
    tracked(base / "pose/test", "01_0014")
    posed_layouts.frame_masks(base / "gt/test_frame_mask", {"01_0014": LABELS})


def stgnf_poses(root):
    tracked_poses(root / "data/ShanghaiTech")
    for folder, name in zip(("train", "abnormal_train", "test"), UBNORMAL.values(), strict=False):
        tracked(root / "data/UBnormal/pose" / folder, name)
    posed_layouts.array_as_text(root / f"data/UBnormal/gt/{UBNORMAL['abnormal_test']}_tracks.txt", 1 - LABELS)


def trajectories(base):
    posed_layouts.persons(base / "training/trajectories/01/01_01", (0, FRAMES))
    posed_layouts.persons(base / "testing/trajectories/01/04", (1, FRAMES - 1))
    posed_layouts.frame_masks(base / "testing/frame_level_masks/01", {"01_04": LABELS})


def njust(root):
    trees.njust(root, FRAMES)
    for split in ("train", "test"):
        poses = enumerate(random_poses(split))
        entries = [{"image_id": frame, "track_id": 1, "score": 0.9, "keypoints": pose} for frame, pose in poses]
        lines(root / split / "pose/1.json", json.dumps(entries))


def aihub_poses(root):
    for number, split in enumerate(("train", "test"), 1):
        tracked(root / "pose" / split, f"C021_A20_SY15_P01_S0{number}_01DAS")


def lad_features(names, root):
    rng = np.random.default_rng(0)
    for name in names:
        file = trees.in_new_folder(root / "features_video/i3d/combine" / name / "feature.npy")
        np.save(file, rng.random((FRAMES // 16, 2048), np.float32))


def lad_lists(names, root):
    labelled = list(zip(names, [LABELS, np.zeros(FRAMES)] * 2, strict=False))
    trees.lad_files(root, dict(labelled[:2]), dict(labelled[2:]))


def xd_lists(names, root):
    lines(root / "rgb.list", *(f"{name}__0.npy" for name in names[:2]))
    lines(root / "rgb_test.list", *(f"{name}__0.npy" for name in names[2:]))


def clips(names, root):
    features(root / "clips", dict.fromkeys(names, 32), 1024)


def deliver(source: str, dataset: str, root) -> None:
    """Write into `root` what a user has after downloading and unpacking the source of this name."""
    names = WEAK.get(dataset, ())
    lists = {f"{kind}_video_names.txt": [name] for kind, name in UBNORMAL.items()} | {
        "SH_Train.txt": names[:2],
        "SH_Test.txt": names[2:],
        "Anomaly_Train.txt": names[:2],
        "annotations.txt": [f"{WEAK['xd_violence'][2]} 16 32"],
    }
    writers = {
        "UCSD_Anomaly_Dataset.tar.gz": part_of(ucsd, "UCSD_Anomaly_Dataset.v1p2"),
        "UCSD_Ped1.tar.gz": part_of(partial(trees.ucsd, part="ped1"), "UCSD_Ped1"),
        "Avenue_Dataset.zip": part_of(trees.avenue, "Avenue Dataset"),
        "ground_truth_demo.zip": part_of(trees.avenue, "ground_truth_demo"),
        "shanghaitech.tar.gz": part_of(trees.shanghaitech_weak, "shanghaitech"),
        "UBnormal.zip": lambda root: part_of(trees.ubnormal, "Scene1")(root / "UBnormal"),
        "stgnf-data.zip": stgnf_poses,
        "Json_files/": lambda root: tracked_poses(root / "Json_files/data/PoseLift"),
        "HR-ShanghaiTech/": lambda root: trajectories(root / source),
        "HR-Avenue/": lambda root: trajectories(root / source),
        "train/ and test/": njust,
        "CCTV videos and label files": partial(trees.aihub, count=FRAMES),
        "pose/train and pose/test": aihub_poses,
        "UCF_Crimes.zip": ucf_crime,
        "Temporal_Anomaly_Annotation.txt": part_of(trees.ucf_crime, source),
        "features in clips/": partial(clips, names),
        "the videos, or I3D features in clips/": partial(clips, names),
        "rgb.list and rgb_test.list": partial(xd_lists, names),
        "the videos": part_of(trees.lad2000, "LAD2000/videos"),
        "features_video/": partial(lad_features, names),
        "GT/, train_split.txt and test_split.txt": partial(lad_lists, names),
    }
    if source in lists:
        lines(root / source, *lists[source])
    else:
        writers[source](root)
