"""The published systems, each from a shipped config and with its whole training schedule. Part of `bench.summary`."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from bench.support import lbrspr
from bench.support.comparison import Comparison, compare, compare_with_window_speed, read_evaluation
from bench.support.machine import shared
from bench.unusual import PROJECT, run
from examples.segments_from_npz import shanghaitech_weak
from features.config.defaults import DEFAULT_MOTION
from features.config.files.writer import write_config
from features.config.schema import read_config_keys
from features.store.library import Library

DETECTOR, BACKBONE = "onnx/yolox_nano.onnx", "mobilenet_v2_imagenet.pt"
OBJECTS = {"look": {"preset": "mobilenet", "weights": BACKBONE, "side": 128}}


@dataclass(frozen=True)
class Experiment:
    """One run of a shipped config.

    root      prepares the dataset in a folder, and returns its root
    features  added to those of the config, or replacing them; with `motion`, the window speed is a baseline
    also      further protocols, whose rows name them
    """

    data: str
    config: str
    root: Callable[[Path], Path]
    weights: tuple[str, ...]
    protocol: str
    models: list[dict[str, Any]]
    features: Mapping[str, Any]
    also: tuple[str, ...] = ()


def write_segments(folder: Path) -> Path:
    """Write the I3D segments of ShanghaiTech's weakly supervised split."""
    needs = ["features_32seg_train.npz", "features_32seg_test.npz", "test_frame_mask.npz", "weak_split.json"]
    shanghaitech_weak(shared("data", "shanghaitech_i3d", needs=needs), folder)
    return folder


EXPERIMENTS = {
    "lbrspr": Experiment(
        "UCSD Ped2, all clips",
        "ucsdped2",
        lbrspr.write_dataset,
        (DETECTOR,),
        "lbrspr-published",
        [{"name": "lbrspr", "mode": "test"}],
        {"motion": DEFAULT_MOTION},
    ),
    # The setting of the authors' released model. It is fixed before its first run, and ignores the script's options.
    "lbrspr-no-flow": Experiment(
        "UCSD Ped2, all clips",
        "ucsdped2",
        lbrspr.write_dataset,
        (DETECTOR,),
        "lbrspr-published",
        [{"name": "lbrspr", "mode": "test", "use_flow": False, "epochs": 30, "precision": "float32", "seed": 0}],
        {"motion": DEFAULT_MOTION},
    ),
    # The flow branch is left out because FlowNet2 is missing. That was decided after its test result with DIS was seen.
    "lbrspr-merge": Experiment(
        "UCSD Ped2, all clips",
        "ucsdped2",
        lbrspr.write_dataset,
        (DETECTOR,),
        "lbrspr-published",
        [{"name": "lbrspr", "mode": "merge", "use_flow": False, "epochs": 30}],
        {"motion": DEFAULT_MOTION},
        also=("lbrspr-merge",),
    ),
    # MULDE, beside AI-VAD on the same boxes and flow, which are LBR-SPR's.
    "attributes": Experiment(
        "UCSD Ped2, all clips",
        "ucsdped2",
        lbrspr.write_dataset,
        (DETECTOR, BACKBONE),
        "gaussian-per-video",
        [
            {"name": "attributes", "label": "attributes, published", "preset": "published"},
            *(
                {"name": "attributes", "label": each, "preset": "published", "use": [each]}
                for each in ("velocity", "look")
            ),
            {"name": "attributes"},
            {"name": f"{PROJECT}/examples/mulde/mulde.py:Mulde", "seeds": [0, 1, 2]},
        ],
        {"motion": DEFAULT_MOTION, "objects": OBJECTS},
    ),
    "aivad": Experiment(
        "UCSD Ped2, all clips, tiled boxes",
        "ucsdped2-aivad",
        lbrspr.write_dataset,
        (DETECTOR, BACKBONE),
        "gaussian-per-video",
        read_config_keys(PROJECT / "config" / "ucsdped2-aivad.yaml")["models"],
        {"motion": DEFAULT_MOTION, "objects": OBJECTS},
        also=("aivad",),
    ),
    "aivad-tvl1": Experiment(
        "UCSD Ped2, all clips, TV-L1",
        "ucsdped2-aivad-tvl1",
        lbrspr.write_dataset,
        (DETECTOR, BACKBONE),
        "aivad",
        read_config_keys(PROJECT / "config" / "ucsdped2-aivad-tvl1.yaml")["models"],
        {"objects": OBJECTS},
        also=("gaussian-per-video",),
    ),
    "arnet": Experiment(
        "ShanghaiTech, weakly supervised split",
        "shanghaitech-weak",
        write_segments,
        (),
        "raw",
        [{"name": "arnet", "precision": "bfloat16"}],  # one seed takes half an hour
        {},
    ),
}


def measure(experiment: Experiment, folder: Path, cores: int) -> list[Comparison]:
    """Compute the features, train and evaluate. An interrupted training resumes from its last checkpoint."""
    keys = read_config_keys(PROJECT / "config" / f"{experiment.config}.yaml")
    root, work = experiment.root(folder / experiment.config), folder / "work" / experiment.config
    weights = [str(shared("weights", needs=experiment.weights))] if experiment.weights else []
    paths = {"root": str(root), "weights": weights, "store": str(folder / "store"), "work": str(work)}
    features = {**keys["features"], **experiment.features}
    protocols = list(dict.fromkeys([*keys["protocols"], experiment.protocol, *experiment.also]))
    changes = {"features": features, "models": experiment.models, "protocols": protocols}
    write_config(work / "config.yaml", {**keys, **paths, **changes})
    run(work / "config.yaml", cores)
    library = Library(folder / "store", project=work)

    def under(protocol: str) -> list[Comparison]:
        if "motion" in features:
            return compare_with_window_speed(library, protocol)
        return list(compare(read_evaluation(library), protocol))

    others = [replace(each, model=f"{each.model}, under {name}") for name in experiment.also for each in under(name)]
    return [*under(experiment.protocol), *others]
