"""The project that the documentation assumes: small `/data/...` folders, a store with results, user files."""

import inspect
import json
import shutil
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np
import yaml
from PIL import Image

import features
from features.cli import main
from features.config.schema import load_config
from features.extract.pretrained.catalog import load_catalog
from features.pipeline.planning.planner import make_plan
from tests.datasets import layouts, posed_layouts, weak_layouts
from tests.datasets.benchmarks import (
    test_aihub,
    test_lad2000,
    test_shanghaitech,
    test_shanghaitech_weak,
    test_trajectories,
    test_ubnormal,
    test_ucf_crime,
    test_xd_violence,
)
from tests.datasets.formats.box_files import frame_boxes, save_boxes
from tests.docs.documented import PROJECT
from tests.papers import trees as raw_trees
from tests.support.hub_folders import saved
from tests.support.lab import do_all, write_video
from tests.support.shipped import demo_config

FRAMES, SIZE, PUBLISHED = 12, (72, 96), (240, 360)
# Files of a fresh clone. Everything else in the project folder is created here.
CLONED = (
    *("Makefile", "Snakefile", "bench", "config", "envs", "examples", "profiles", "pyproject.toml", "requirements"),
    *("rules", "scripts", "tests"),
)
# Small dataset trees: folder name in the docs -> the function that creates it, and its subfolder.
TREES: Mapping[str, Any] = {
    "AIHub": [(test_aihub.fork, "")],
    "HR-ShanghaiTech": [(test_trajectories.tree, "")],
    "LAD2000": [(test_lad2000.tree, "")],
    "ShanghaiTech": [(test_shanghaitech.poses, "")],
    "ShanghaiTech-I3D": [(test_shanghaitech_weak.tree, "")],
    "UBnormal": [(test_ubnormal.tree, ""), (test_ubnormal.archive, "data/UBnormal")],
    "UCF-Crime": [(test_ucf_crime.tree, "")],
    "XD-Violence": [(test_xd_violence.tree, "")],
    "shanghaitech": [(test_shanghaitech.official, "")],
}
# Model folders in timm's format.
TIMM = (
    "my_model",
    "weights/timm/resnet50.a1_in1k",
    "weights/timm/vit_base_patch16_clip_quickgelu_224.openai",
)
# Hugging Face model -> the small random model that replaces it, and its extra settings.
HUB: Mapping[str, tuple[str, dict[str, Any]]] = {
    "MCG-NJU/videomae-base-finetuned-kinetics": ("videomae", {"num_labels": 3}),
    "facebook/detr-resnet-50": ("detr", {}),
    "facebook/dinov2-small": ("dinov2", {}),
    "facebook/vjepa2-vitl-fpc64-256": ("vjepa2", {}),
    "google/siglip-base-patch16-224": ("siglip", {}),
    "microsoft/xclip-base-patch32": ("xclip", {}),
    "usyd-community/vitpose-base-simple": ("vitpose", {}),
}
UCF_VIDEOS = [("Arrest001_x264", 48, [[5, 10], [31, 40]]), ("Normal_Videos_003_x264", 32, [])]
TESTED = (1, 2, 3, 4)  # one per fold of the documented cross-validation
CLIPS = ("Train/Train001", "Train/Train002", *(f"Test/Test00{number}" for number in TESTED))
UCSD = "UCSD_Anomaly_Dataset.v1p2"
# Weight files that the docs mention but that are not in the catalog.
OWN_WEIGHTS = ("rtmdet_nano.onnx", "my_i3d.pt", "mine.pth")


def write_moving_square(folder: Path, speed: int) -> None:
    """Write a folder of images with a moving bright square."""
    folder.mkdir(parents=True)
    ground = np.random.default_rng(speed).integers(60, 110, SIZE, np.uint8)
    for number in range(FRAMES):
        image = ground.copy()
        image[24:52, 5 + speed * number : 27 + speed * number] = 230
        Image.fromarray(image).save(folder / f"{number + 1:03d}.tif")


def make_data(data: Path) -> None:
    """Create the folders that the docs call `/data/...`."""
    for name, trees in TREES.items():
        (data / name).mkdir(parents=True)
        for tree, inside in trees:
            inspect.unwrap(tree)(data / name / inside)
    test_lad2000.write_tree(data / "LAD2000/shanghaitech", ["01_0014", "01_002"], ["01_0015"])
    labels = {name: np.arange(4) > 1 for name in ("01_0014", "01_002", "01_0015")}
    weak_layouts.pickled(data / "LAD2000/shanghaitech/GT/frame_label.pickle", labels)
    annotation = [{"name": name, "frames": frames, "intervals": runs} for name, frames, runs in UCF_VIDEOS]
    (data / "UCF-Crime/test_annotation.json").write_text(json.dumps(annotation))
    for name in ("SH_Train_ten_crop_i3d", "SH_ten_crop_i3d"):
        shutil.copytree(data / "ShanghaiTech-I3D/clips", data / name)
        np.save(data / name / "01_001.npy", np.ones((3, 4), np.float32))  # RTFM has one extra clip
    add_normal_training_video(data / "XD-Violence")
    raw_trees.lad2000(data / "LAD2000-videos", FRAMES)
    make_pose_benchmarks(data)
    make_ucsd(data)
    make_weights(data)


def make_pose_benchmarks(data: Path) -> None:
    """Create one training and one test clip each of HR-Avenue and PoseLift."""
    posed_layouts.persons(data / "HR-Avenue/training/trajectories/01/01_001", (0, 6))
    posed_layouts.persons(data / "HR-Avenue/testing/trajectories/01/0004", (0, 2))
    posed_layouts.frame_masks(data / "HR-Avenue/testing/frame_level_masks/01", {"01_0004": [0, 1, 1]})
    posed_layouts.tracked(data / "PoseLift/pose/train", {"02_92": [0, 1]})
    posed_layouts.tracked(data / "PoseLift/pose/test", {"01_0222": [0, 1]})
    posed_layouts.frame_masks(data / "PoseLift/gt/test_frame_mask", {"01_0222": [0, 1, 1]})


def add_normal_training_video(xd_violence: Path) -> None:
    """Weakly supervised models are planned only with training videos of both classes."""
    name, file = "Bad.Boys.1995__#00-01-00_00-02-00_label_A", xd_violence / "video_lists.json"
    lists = json.loads(file.read_text())
    file.write_text(json.dumps({**lists, "train": [*lists["train"], name]}))
    weak_layouts.features(xd_violence / "features", {name: 4})


def make_ucsd(data: Path) -> None:
    """Create UCSD Ped1 and Ped2, and precomputed boxes and flow for Ped2."""
    for part in ("UCSDped1", "UCSDped2"):
        for speed, clip in enumerate(CLIPS, 2):
            write_moving_square(data / UCSD / part / clip, speed)
        for number in TESTED:
            layouts.bmp_masks(data / UCSD / part / f"Test/Test00{number}_gt", [0] * 6 + [1] * 6, PUBLISHED)
    for split in ("Train", "Test"):  # planning reads the names and lengths of their clips
        arrays = {f"{split}001_boxes": np.zeros((0, 4)), f"{split}001_offsets": np.zeros(FRAMES + 1, int)}
        np.savez(data / UCSD / f"vec_boxes_{split.lower()}.npz", **arrays)
    for name in ("ucsd", "ucsdped2"):
        (data / name).symlink_to(data / UCSD)
    (data / "Test001.mkv").symlink_to(data / UCSD / "UCSDped2/Test/Test001")
    save_boxes(data / "VEC_VAD/raw_datasets/UCSDped2/bboxes.npy", [frame_boxes(2)] * len(CLIPS) * FRAMES)
    for clip in CLIPS:
        layouts.files(data / "tvl1" / Path(clip).name, "flow_x_00001.jpg", "flow_y_00001.jpg")
        layouts.files(data / "LBR_SPR/optical_flow/UCSDped2" / clip, "001.npy")


def make_weights(data: Path) -> None:
    """Create stub weight files, which are enough for planning."""
    for folder in ("", "onnx", "stgnf"):
        for name in (*load_catalog(), *OWN_WEIGHTS):
            (data / "weights" / folder).mkdir(parents=True, exist_ok=True)
            (data / "weights" / folder / name).write_text(name)
    for name in TIMM:
        layouts.files(data / name, "model.safetensors")
        (data / name / "config.json").write_text(json.dumps({"architecture": "resnet50"}))
    for name, (small, settings) in HUB.items():
        (data / "weights" / name).parent.mkdir(exist_ok=True)
        saved(data, small, **settings).rename(data / "weights" / name)


def make_own(folder: Path) -> None:
    """Create `/my/videos`, `/my/normal-videos` and `/my/new-videos`."""
    write_video(folder / "elsewhere/my/new-videos/3.mp4", speed=9, seed=3)
    for number in (1, 2):
        write_video(folder / "elsewhere/my/normal-videos" / f"calm {number}.mp4", frames=50, seed=number)
        write_video(folder / "elsewhere/my/videos/test" / f"{number}.mp4", frames=50, speed=9, seed=number)


def run(named: str, **values: Any) -> None:
    """Run all jobs of a config, after writing it if `values` are given."""
    if values:
        Path(named).write_text(yaml.safe_dump(values), encoding="utf-8")
    do_all(make_plan(load_config(Path(named)), 1, named))


def make_project(folder: Path) -> None:
    """Set up the project in the working directory `folder`, with the runs that the docs assume."""
    data, own = folder / "elsewhere/data", folder / "elsewhere/my"
    make_data(data)
    make_own(folder)
    for name in CLONED:
        Path(name).symlink_to(PROJECT / name)
    demo = demo_config().read_text(encoding="utf-8")
    assert "\ndataset: plaza\n" in demo
    Path("config.yaml").write_text(demo.replace("dataset: plaza", "dataset: {name: plaza, clips: 1, size: 160x120}"))
    run("config.yaml")
    (rendered,) = Path("work/datasets").glob("*/")
    for name in ("njust", "NJUST-Anomaly"):  # the same layout
        (data / name).symlink_to(rendered.absolute())
    # The built-in labels cover the full-length clips.
    ped2: dict[str, Any] = {"dataset": {"name": "ucsd", "part": "ped2", "labels": "none"}, "root": str(data / UCSD)}
    objects = {"frames": "lossless", "flow": {"preset": "lbrspr", "backend": "dis"}, "boxes": "motion"}
    model = {"name": "lbrspr", "epochs": 1, "batch": 8}
    run("lbrspr.yaml", **ped2, features={**objects, "cubes": "lbrspr"}, models=[model])
    ped2["dataset"] = {**ped2["dataset"], "as": "hf2vad"}
    run("hf2vad.yaml", **ped2, features={**objects, "flow": {"preset": "hf2vad", "backend": "dis"}, "cubes": "hf2vad"})
    run("clips.yaml", dataset="ucf_crime", root=str(data / "UCF-Crime"), features={"clips": "import"})
    do_all(make_plan(load_config(Path("clips.yaml")), 1, "config/ucf-crime.yaml"))
    run("xd.yaml", dataset="xd_violence", root=str(data / "XD-Violence"), features={"clips": "import"})
    run("weak.yaml", dataset="shanghaitech-weak", root=str(data / "ShanghaiTech-I3D"), features={"clips": "import"})
    skeletons = {"poses": "import", "tracks": "import"}
    run("poses.yaml", dataset="shanghaitech", root=str(data / "ShanghaiTech"), features=skeletons)
    run(
        "checked.yaml",
        dataset={"name": "folder", "as": "checked"},
        root=str(own / "videos"),
        features={"boxes": "motion"},
    )
    assert main(["run", str(own / "videos"), "--normal", str(own / "normal-videos"), "--name", "lobby"]) == 0
    assert main(["pin", "ucsdped2"]) == 0
    features.compute(own / "videos/test/1.mp4", boxes="motion")
    make_files(folder)


def make_files(folder: Path) -> None:
    """Create the user's files and the remote stores."""
    shutil.copyfile("work/lobby/config.yaml", "my.yaml")
    for name in ("new.mp4", "film.mp4", "clip.mp4"):
        shutil.copyfile(folder / "elsewhere/my/videos/test/1.mp4", name)
    Image.fromarray(np.tri(*SIZE, dtype=np.uint8) * 255).save("street.png")  # a mask for --ignore
    for what in ("scores", "tracks"):
        assert main(["export", what, "plaza/test", "--out", what]) == 0
    for place in ("elsewhere/lab", "elsewhere/data", "elsewhere/hub"):
        shutil.copytree("store", Path(place, "store"))
    assert main(["publish", "elsewhere/hub/plaza-flow", "plaza/flow"]) == 0
    assert main(["publish", "elsewhere/hub/ped2-flow", "ucsdped2/flow"]) == 0
    shutil.copytree("elsewhere/data/ShanghaiTech-I3D/clips", "segments")
    for number in (1, 2):
        posed_layouts.njust_poses(Path(f"poses/{number}.json"), range(5, 40))
    for name, dataset, root in (("own", "folder", "my/videos"), ("njust", "njust", "data/njust")):
        values = {"dataset": dataset, "root": str(folder / "elsewhere" / root)}
        Path(f"{name}.yaml").write_text(yaml.safe_dump(values), encoding="utf-8")
    layouts.files(Path("weights"), "notes.txt")
    weak_layouts.lines(Path("frames.txt"), "01_0014 3", "01_002 48", "01_0015 5", "01_001 40")
    make_scores()


def make_scores() -> None:
    """Create scores and labels in the formats that `features audit` accepts."""
    rng = np.random.default_rng(0)
    np.savez("scores.npz", **{name: rng.random(frames) for name, frames, _ in UCF_VIDEOS})
    weak_layouts.lines(Path("shanghai-test.txt"), *(f"{name} {frames}" for name, frames, _ in UCF_VIDEOS))
    frames = sum(frames for _, frames, _ in UCF_VIDEOS)
    np.save("pred.npy", rng.random(frames))
    np.save("gt-sh2.npy", np.arange(frames) < 20)
    rows = [f"Test/Test00{clip},{frame},{rng.random()}" for clip in TESTED for frame in range(FRAMES)]
    weak_layouts.lines(Path("scores.csv"), "video,frame,score", *rows)
    np.save("Arrest001_x264_i3d.npy", np.load("elsewhere/data/UCF-Crime/clips/Arrest001_x264.npy"))
