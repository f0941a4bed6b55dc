"""Every reader of untrusted files, each with a small valid sample.

Pose and clip formats come from the registry and write their own samples. A dataset needs an entry in `DATASETS`, and
any other reader one in `OTHERS`.
"""

import json
import pickle
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from datetime import time
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Any

import numpy as np
import torch
import yaml

from features.config.schema import load_config
from features.datasets.clip_formats import clip_format
from features.datasets.clip_formats import detect as detect_clips
from features.datasets.discovery.start_time import read_start_time
from features.datasets.formats import detect, pose_format
from features.datasets.precomputed.boxes import read_box_file
from features.extract.adapters.huggingface import read_class_names
from features.extract.boxes.imported import read_clip_boxes
from features.extract.boxes.mmdet import _unnamed_classes
from features.extract.boxes.onnx_graph import was_misread
from features.extract.clips.networks.resnet3d_weights import read_parameters
from features.extract.feature import Machine
from features.extract.flow.imported import ImportedFlowBackend, ImportedFlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.pretrained.weights import find_weights, load_state_dict, weights_path
from features.extract.runtime.onnx_session import open_session, read_custom_header
from features.forensics.audit_files import read_values
from features.forensics.clip_files import read_frame_counts
from features.forensics.video_names import read_listed_videos
from features.models.history_file import read_history_file
from features.models.lbrspr.pretrained.errors import read_training_errors
from features.models.lbrspr.pretrained.networks import read_state_dicts
from features.models.stgnf.weights import read_checkpoint
from features.recipe import Context, Weights
from features.registry import find, names
from features.report.results.quoted import read_quoted
from features.video.image_folders.image_rate import stated_rate
from features.video.reading import make_index
from tests.datasets import layouts, posed_layouts, weak_layouts
from tests.datasets.clip_formats.samples import clips, table
from tests.datasets.formats.box_files import frame_boxes, save_boxes
from tests.datasets.formats.crowds import crowd
from tests.extract.flow import test_flow_imported as flow
from tests.extract.onnx_models import save_with_head
from tests.extract.poses.nets import heatmap_net
from tests.models.stgnf.checkpoints import parameters, prior, write
from tests.support.mp4_boxes import SINCE_1904, mp4
from tests.support.torchscript_files import write_program
from tests.support.workbooks import write_workbook
from tests.video.numbered import write_video

PED2 = (240, 360)
# Maximum number of masks read per video. In a run, their count is first checked against the frame count.
FRAMES = 1000
HISTORY = "epoch,step,phase,loss,parameters\n,0,,,1200\n0,49,train,0.5,\n1,99,train,nan,\n"
QUOTED = "model,cite,dataset,protocol,micro_auc,ap\nA,doe24,avenue,,84.3,\nB,,ucsdped2,aivad,97.5%,60\n"


@dataclass(frozen=True)
class Reader:
    """Functions that write a sample into a folder and read all of it."""

    make: Callable[[Path], Any]
    read: Callable[[Path], Any]


@dataclass(frozen=True)
class Tree:
    """A small dataset: a function that writes its files, and the options to read it with."""

    make: Callable[[Path], Any]
    options: Mapping[str, Any] = field(default_factory=dict)


def readers() -> dict[str, Reader]:
    """Return all readers by name."""
    poses = {
        f"poses/{name}": Reader(partial(_write_poses, name), partial(_read_poses, name)) for name in names("format")
    }
    rows = {
        f"clips/{name}": Reader(partial(_write_clips, name), partial(_read_clips, name))
        for name in names("clip-format")
    }
    trees = {
        f"dataset/{name}/{number}": Reader(tree.make, partial(_read_dataset, name, tree.options))
        for name, listed in DATASETS.items()
        for number, tree in enumerate(listed)
    }
    return poses | rows | trees | OTHERS


def _write_poses(name: str, root: Path) -> None:
    file_format = pose_format(name)
    file_format.write(crowd(boxes=True), root / file_format.file_name("clip"))


def _read_poses(name: str, root: Path) -> None:
    path = root / pose_format(name).file_name("clip")
    pose_format(name).load(path)
    detect(path).load(path)


def _write_clips(name: str, root: Path) -> None:
    clip_format(name).write(root, [("clip", table(clips(7)))])


def _read_clips(name: str, root: Path) -> None:
    paths = sorted(path for path in root.rglob("*") if not path.is_dir())
    file_format = clip_format(name)
    for video in file_format.videos(paths[0]) if file_format.holds_many else ["clip"]:
        _exhaust(detect_clips(paths).load(paths, video).blocks())


def _read_dataset(name: str, options: Mapping[str, Any], root: Path) -> None:
    dataset = find("dataset", name)(root, root.parent / "work", **options)
    listed = [video.id for video in dataset.videos()]
    for video in listed:
        dataset.label_frames(video)
        dataset.labels(video)
        _exhaust(islice(dataset.masks(video) or (), FRAMES))
    dataset.notes()
    dataset.labels_digest(listed)


def _exhaust(items: Any) -> None:
    for _ in items:
        pass


def _ped2(root: Path) -> Path:
    layouts.ucsd(root, train={1: 2}, test={1: 2})
    return root / "Test"


def _images(root: Path) -> None:
    _ped2(root)
    layouts.bmp_masks(root / "Test" / "Test001_gt", [0, 1], PED2)


def _script(root: Path) -> None:
    layouts.intervals(_ped2(root) / "UCSDped2.m", ["51:180", "8:70, 140:150"])


def _cells(root: Path) -> None:
    layouts.interval_cells(_ped2(root) / "ped2.mat", [[(51, 180)], [(8, 70), (140, 150)]])


def _packed(root: Path) -> None:
    np.savez(_ped2(root) / "masks.npz", Test001=np.packbits(np.ones((2, *PED2), bool), axis=-1))


def _volumes(root: Path) -> None:
    layouts.files(root, "testing_videos/01.avi")
    layouts.vol_label(root / "ground_truth_demo" / "testing_label_mask" / "1_label.mat", [0, 1])


def _sparse(root: Path) -> None:
    layouts.files(root, "videos/testing_08.avi")
    packed = np.packbits(np.ones((2, 360, 640), bool), axis=-1)
    np.savez(root / "masks_x.npz", **{"08_length": 4, "08_frames": np.int32([1, 3]), "08_packed": packed})


def _folder(root: Path) -> None:
    layouts.files(root, "a.mp4", "b.mp4", "c.mp4", "d.mp4", "e.mp4")
    (root / "split.csv").write_text("id,split\na,train\nb,test\nc,test\nd,test\ne,test\n")
    (root / "labels").mkdir()
    np.save(root / "labels" / "a.npy", np.array([0, 1, -1]))
    np.save(root / "labels" / "b.npy", np.ones((2, 4, 5), np.uint8))
    np.savez(root / "labels" / "gt.npz", e=np.array([0, 1, 1]))
    (root / "labels" / "c.txt").write_text("0\n1\n-1\n")
    intervals = {"d": {"frames": 180, "abnormal": [[51, 180]]}}
    (root / "labels" / "intervals.json").write_text(
        json.dumps({"first_frame": 1, "last_included": True, "videos": intervals})
    )


def _ranges(root: Path) -> None:
    (root / "labels").mkdir(parents=True)
    write_video(root / "a.mp4")
    (root / "labels" / "anomalies.csv").write_text("Video;Start (s);End (s);Label\na.mp4;0,2;0:01;fall\na;0;0,1;?\n")


def _range_workbook(root: Path) -> None:
    write_workbook(root / "anomalies.xlsx", [["Video", "Start", "End"], [7, "0:00.2", time(0, 0, 1)]])
    write_video(root / "007.mp4")


def _shanghaitech(root: Path) -> None:
    posed_layouts.tracked(root / "pose" / "train", {"01_001": [0, 7]})
    posed_layouts.tracked(root / "pose" / "test", {"01_0014": [1]})
    posed_layouts.frame_masks(root / "gt" / "test_frame_mask", {"01_0014": [0, 1, 1]})


def _pixels(root: Path) -> None:
    layouts.files(root, "training/videos/01_001.avi")
    layouts.images(root / "testing" / "frames" / "01_0014", 3, ".jpg", first=0)
    (root / "testing" / "test_pixel_mask").mkdir()
    np.save(root / "testing" / "test_pixel_mask" / "01_0014.npy", np.ones((3, 4, 5), np.uint8))


def _ubnormal(root: Path) -> None:
    train, test = "normal_scene_3_scenario_1", "abnormal_scene_1_scenario_1"
    for name in (train, test):
        scene = root / f"Scene{name.split('_')[2]}"
        layouts.files(scene, f"{name}.mp4")
        posed_layouts.instances(scene / f"{name}_annotations", name, 3, number=5)
    (root / "Scene1" / f"{test}_annotations" / f"{test}_tracks.txt").write_text("5,1,2\r\n")
    (root / "scripts").mkdir()
    (root / "scripts" / "normal_training_video_names.txt").write_text(train)
    (root / "scripts" / "abnormal_test_video_names.txt").write_text(test)


def _stgnf_ubnormal(root: Path) -> None:
    posed_layouts.tracked(root / "pose" / "train", {"normal_scene_3_scenario_1": [0, 4]})
    posed_layouts.tracked(root / "pose" / "test", {"abnormal_scene_1_scenario_1": [1]})
    posed_layouts.array_as_text(root / "gt" / "abnormal_scene_1_scenario_1_tracks.txt", [1, 0, 0, 1])


def _njust(root: Path) -> None:
    for split in ("train", "test"):
        posed_layouts.njust_poses(root / split / "pose" / "1.json", [0, 1])
    posed_layouts.frame_masks(root / "test" / "mask", {"1": [0, 1]})


def _blocks(root: Path) -> None:
    clip = "C021_A20_SY15_P01_S01_01DAS"
    posed_layouts.tracked(root / "pose" / "test", {clip: [0, 10]})
    block = {"block_detail": "A20", "start_frame_index": "0", "end_frame_index": "5"}
    (root / "labels").mkdir()
    (root / "labels" / f"{clip}.json").write_text(json.dumps({"file": [{"videos": {"block_information": [block]}}]}))


def _events(root: Path) -> None:
    clip = "C021_A20_SY15_P01_S01_01DAS"
    layouts.files(root, f"{clip}.mp4")
    (root / f"{clip}.xml").write_text(
        "<annotation><header><duration>00:00:10.0</duration><frames>300</frames></header>"
        "<event><starttime>00:00:04.5</starttime><duration>00:00:02.0</duration></event></annotation>"
    )


def _trajectories(root: Path) -> None:
    posed_layouts.persons(root / "training" / "trajectories" / "01" / "01_001", (3, 10))
    posed_layouts.persons(root / "testing" / "trajectories" / "01" / "0014", (0, 2))
    posed_layouts.frame_masks(root / "testing" / "frame_level_masks" / "01", {"01_0014": [0, 1, 1]})


def _ucf_text(root: Path) -> None:
    weak_layouts.lines(root / "Anomaly_Train.txt", "Abuse/Abuse001_x264.mp4")
    weak_layouts.lines(root / "Temporal_Anomaly_Annotation.txt", "Arrest001_x264.mp4  Arrest  5  10  31  40  ")
    weak_layouts.features(root / "clips", {"Abuse001_x264": 2, "Arrest001_x264": 3})


def _ucf_json(root: Path) -> None:
    entries = [{"name": "Arrest001_x264", "intervals": [[5, 10]], "frames": 60}]
    (root / "test_annotation.json").write_text(json.dumps(entries))
    weak_layouts.features(root / "clips", {"Arrest001_x264": 3})


def _xd(root: Path) -> None:
    train, test = "Bad.Boys.1995__#00-26-51_00-27-53_label_B2-0-0", "v=S-7rRLrxnVQ__#1_label_B4-B6-0"
    weak_layouts.lines(root / "annotations.txt", f"{test} 3 10 20 90")
    (root / "video_lists.json").write_text(json.dumps({"train": [train], "test": [test]}))
    weak_layouts.features(root / "features", {train: 2, test: 3})


def _weak_json(root: Path) -> None:
    split = {"train": [{"name": "01_002", "label": 0}], "test": [{"name": "01_0015", "label": 1, "frames": 5}]}
    (root / "weak_split.json").write_text(json.dumps(split))
    posed_layouts.frame_masks(root / "test_frame_mask", {"01_0015": [1, 0, 0, 1, 1]})
    weak_layouts.features(root / "clips", {"01_002": 3, "01_0015": 1})


def _lad(root: Path) -> None:
    weak_layouts.lines(root / "train_split.txt", "v_Falling_0_y_01_1")
    weak_layouts.lines(root / "test_split.txt", "v_Fire_0_y_03_1")
    labels = {"v_Falling_0_y_01_1": np.uint8([[0, 1, 1]]), "v_Fire_0_y_03_1": np.uint8([[1, 0]])}
    weak_layouts.pickled(root / "GT" / "frame_label_IET.pickle", labels)
    weak_layouts.pickled(root / "GT" / "video_label_IET.pickle", dict.fromkeys(labels, 5))
    for name in labels:
        weak_layouts.features(root / "features_video" / "i3d" / "combine" / name, {"feature": 2})


def _msad(root: Path) -> None:
    weak_layouts.lines(root / "msad-i3d.list", "/f/Assault_1.npy", "/f/MSAD_normal_park1.npy")
    weak_layouts.lines(root / "msad-i3d-test.list", "/f/Fire_2.npy", "/f/MSAD_normal_testing_1.npy")
    weak_layouts.lines(root / "anomaly_annotation.csv", "name,scenario,total frames,start,end", "Fire_2,shop,40,5,40")
    weak_layouts.features(root / "clips", {"Assault_1": 2, "MSAD_normal_park1": 1, "Fire_2": 2})


# Dataset -> small samples of its official layouts. Plaza generates its own files.
DATASETS: dict[str, tuple[Tree, ...]] = {
    "ucsd": (Tree(_images), Tree(_script), Tree(_cells), Tree(_packed)),
    "avenue": (Tree(_volumes), Tree(_sparse)),
    "folder": (Tree(_folder), Tree(_ranges), Tree(_range_workbook, {"labels": "anomalies.xlsx"})),
    "shanghaitech": (Tree(_shanghaitech), Tree(_pixels)),
    "shanghaitech-hr": (Tree(_shanghaitech),),
    "ubnormal": (Tree(_ubnormal), Tree(_stgnf_ubnormal, {"size": "1280x720"})),
    "njust": (Tree(_njust, {"size": "1280x720"}),),
    "aihub": (Tree(_blocks, {"size": "1280x720"}), Tree(_events)),
    "poselift": (Tree(_shanghaitech),),
    "trajectories": (Tree(_trajectories),),
    "ucf_crime": (Tree(_ucf_text), Tree(_ucf_json)),
    "xd_violence": (Tree(_xd),),
    "shanghaitech-weak": (Tree(_weak_json),),
    "lad2000": (Tree(_lad),),
    "msad": (Tree(_msad),),
}


def _values(name: str, write: Callable[[Path], Any]) -> Reader:
    return Reader(lambda root: write(root / name), lambda root: read_values(root / name))


def _file(name: str, write: Callable[[Path], Any], read: Callable[[Path], Any]) -> Reader:
    return Reader(lambda root: write(root / name), lambda root: read(root / name))


def _flow(root: Path) -> None:
    flow.write_pictures(root, flow.noise(1))


def _read_flow(root: Path) -> None:
    recipe = ImportedFlowRecipe(frames=FramesRecipe())
    _exhaust(ImportedFlowBackend(recipe, Machine()).rows(flow.video(2, root)))


def _flow_arrays(root: Path) -> None:
    root.mkdir(parents=True, exist_ok=True)
    np.save(root / "001.npy", np.ones((*flow.SIZE, 2), np.float32))


def _read_flow_arrays(root: Path) -> None:
    recipe = ImportedFlowRecipe(frames=FramesRecipe(), pairing="lbrspr")
    video = flow.video(1, root)
    video.path = root.with_suffix(".mp4")
    _exhaust(ImportedFlowBackend(recipe, Machine()).rows(video))


def _caffe2(path: Path) -> None:
    path.write_bytes(pickle.dumps({"blobs": {"conv1_w": np.ones((2, 3), np.float32)}}, protocol=2))


def _boxes(path: Path) -> None:
    np.savez(path, clip_boxes=np.ones((3, 4), np.float32), clip_offsets=np.array([0, 1, 3]))


def _config(path: Path) -> None:
    path.write_text(yaml.safe_dump({"dataset": "plaza", "features": {"flow": "dis", "boxes": "motion"}, "models": []}))


def _weights(path: Path) -> Weights:
    return find_weights(path.name, [path.parent])


def _network(name: str, make: Callable[[Path], Any], read: Callable[[Path], Any]) -> Reader:
    """Return a reader for a file that is looked up like a config's weights."""
    return _file(name, make, lambda path: read(weights_path(_weights(path))))


def _checkpoint(path: Path) -> None:
    write(path, {**parameters(4), **prior(3.0, 4)})


def _named_checkpoint(path: Path) -> None:
    torch.save({"meta": {"dataset_meta": {"classes": ("head", "person")}}, "state_dict": {"a": torch.ones(3)}}, path)


def _plan_detector(path: Path) -> None:
    find("boxes", "onnx").configured({"weights": path.name}, Context("plaza", (path.parent,), RECIPES))


HUB: dict[str, dict[str, Any]] = {
    "config.json": {
        "architectures": ["VJEPA2ForVideoClassification"],
        "model_type": "vjepa2",
        "id2label": {"0": "run", "1": "fall"},
        "frames_per_clip": 16,
        "crop_size": 32,
    },
    "video_preprocessor_config.json": {
        "video_processor_type": "VJEPA2VideoProcessor",
        "size": {"shortest_edge": 36},
        "crop_size": {"height": 32, "width": 32},
        "image_mean": [0.5, 0.5, 0.5],
        "rescale_factor": 0.5,
    },
}


def _hub(root: Path) -> None:
    for name, content in HUB.items():
        (root / name).write_text(json.dumps(content))
    (root / "model.safetensors").write_text("never opened")


def _read_hub(root: Path) -> None:
    """Read what planning reads from a Hugging Face model."""
    recipe = find("clips", "transformers").configured({"model": str(root)}, Context("plaza", (), RECIPES))
    read_class_names(recipe.model)


RECIPES = {"frames": FramesRecipe()}
ROWS = {"a/1": np.array([0.0, 0.5]), "b": np.array([1.0])}
OTHERS: dict[str, Reader] = {
    "audit/npz": _values("s.npz", lambda path: np.savez(path, **ROWS)),
    "audit/npy": _values("s.npy", lambda path: np.save(path, ROWS["a/1"])),
    "audit/json": _values("s.json", lambda path: path.write_text('{"a/1": [0.0, 0.5], "b": [1.0]}')),
    "audit/csv": _values("s.csv", lambda path: path.write_text("video,frame,score\na/1,1,0.5\nb,0,1\na/1,0,0\n")),
    "audit/records": _values(
        "s.npy", lambda path: np.save(path, np.array([(0, 0.5)], [("frame", "i8"), ("score", "f8")]))
    ),
    "audit/german": _values("s.csv", lambda path: path.write_text("Title;;\nvideo;n;score\na;0;0,5\na;1;0,25\n")),
    "audit/text": _values("s.txt", lambda path: path.write_text("0.5\n1\n0\n")),
    "audit/list": _file("l.txt", lambda path: path.write_text("a/1.npy 30\nb.npy 20\n"), read_listed_videos),
    "began": _file("c.mp4", lambda path: mp4(path, SINCE_1904, 600), read_start_time),
    "frames/json": _file("n.json", lambda path: path.write_text('{"a": 30, "b": 20}'), read_frame_counts),
    "frames/text": _file("n.txt", lambda path: path.write_text("a 30\nb 20\n"), read_frame_counts),
    "quoted": _file("papers.csv", lambda path: path.write_text(QUOTED), read_quoted),
    "history": _file("metrics.csv", lambda path: path.write_text(HISTORY), read_history_file),
    "config": _file("config.yaml", _config, load_config),
    "boxes": _file("boxes.npz", _boxes, read_clip_boxes),
    "boxes/rows": _file("b.npy", lambda path: save_boxes(path, [frame_boxes(n) for n in (1, 3, 0, 2)]), read_box_file),
    "flow": Reader(_flow, _read_flow),
    "flow/arrays": Reader(_flow_arrays, _read_flow_arrays),
    "weights/torch": _file(
        "n.pth", lambda path: torch.save({"a": torch.ones(3)}, path), lambda path: load_state_dict(_weights(path))
    ),
    "weights/legacy-torch": _file(
        "n.pth",
        lambda path: torch.save({"a": torch.ones(3)}, path, _use_new_zipfile_serialization=False),
        lambda path: load_state_dict(_weights(path)),
    ),
    "weights/torchscript": _file("n.pt", write_program, lambda path: load_state_dict(_weights(path))),
    "weights/caffe2": _file("n.pkl", _caffe2, lambda path: read_parameters(_weights(path))),
    "weights/onnx": _network("n.onnx", heatmap_net, lambda path: open_session(str(path), path.name, Machine())),
    "weights/onnx header": _network(
        "n.onnx", heatmap_net, lambda path: was_misread(read_custom_header(_weights(path)))
    ),
    "weights/onnx detector": _file("n.onnx", partial(save_with_head, classes=2), _plan_detector),
    "weights/mmdet classes": _file("n.pth", _named_checkpoint, lambda path: _unnamed_classes(_weights(path), 1)),
    "weights/stgnf.tar": _network("n.tar", _checkpoint, read_checkpoint),
    "weights/stgnf.npz": _network("n.npz", _checkpoint, read_checkpoint),
    "weights/lbrspr": _network("n.npy", lambda path: torch.save([[[{"a": torch.ones(2)}]]], path), read_state_dicts),
    "weights/lbrspr-scores": _network("n.npy", lambda path: torch.save([[np.ones(2)]], path), read_training_errors),
    "weights/hub": Reader(_hub, _read_hub),
    "video/mp4": _file("v.mp4", lambda path: write_video(path, 3), make_index),
    "video/mkv": _file("v.mkv", lambda path: write_video(path, 3), make_index),
    "video/rate": _file(
        "image-fps.txt", lambda path: path.write_text("30000/1001\n"), lambda path: stated_rate(path.parent)
    ),
    "video/images": Reader(lambda root: layouts.images(root / "v", 2), lambda root: make_index(root / "v")),
}
