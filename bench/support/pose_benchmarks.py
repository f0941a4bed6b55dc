"""STG-NF and the default detector on pose benchmarks, from shipped configs. Part of `bench.summary`."""

import re
import subprocess
import sys
from dataclasses import dataclass, replace
from pathlib import Path

from bench.support.comparison import Comparison, compare, read_evaluation
from bench.support.machine import shared
from features.store.library import Library

CHECKPOINT = "stgnf/ShanghaiTech_85_9.tar"
# The AUC on these cameras of HR-ShanghaiTech chose no setting of either model.
OTHER_CAMERAS = ("03", "05", "06", "09", "10", "11", "12")
# One of the nine models of hr-shanghaitech.yaml. 29 is the seed of the checkpoint.
ONE_SEED = "{name: stgnf, label: published filled 29, windows: published, fill: true, seed: 29}"
PARTIAL = re.compile(r"\d (test|training) videos|differ from the published")


@dataclass(frozen=True)
class PoseRun:
    """One `features run` of a shipped config.

    dataset   the name of its folder
    settings  words for `--config` that select the dataset or the model
    cameras   the cameras whose test clips are evaluated; all if empty
    clips     the numbers of training and test clips, if the folder is a sample of a dataset without an official split
    """

    dataset: str
    config: str
    protocol: str
    settings: tuple[str, ...] = ()
    weights: tuple[str, ...] = ()
    cameras: tuple[str, ...] = ()
    clips: tuple[int, int] | None = None

    @property
    def title(self) -> str:
        """The dataset and its cameras or clips, for the table."""
        if self.clips:
            return f"{self.dataset}, {self.clips[0]} training and {self.clips[1]} test clips"
        return f"{self.dataset}, cameras {' '.join(self.cameras)}" if self.cameras else self.dataset


UNUSUAL = PoseRun("HR-ShanghaiTech", "unusual-poses", "raw")
STGNF = PoseRun("HR-ShanghaiTech", "hr-shanghaitech-checkpoint", "stgnf-per-video", weights=(CHECKPOINT,))
RUNS = {
    "skeletons": UNUSUAL,
    "skeletons-other-cameras": replace(UNUSUAL, cameras=OTHER_CAMERAS),
    "avenue": replace(UNUSUAL, dataset="HR-Avenue", settings=("dataset.part=avenue",)),
    "poselift": replace(UNUSUAL, dataset="PoseLift", settings=("dataset=poselift",)),
    "stgnf": STGNF,
    "stgnf-other-cameras": replace(STGNF, cameras=OTHER_CAMERAS),
    "stgnf-trained": PoseRun("HR-ShanghaiTech", "hr-shanghaitech", "stgnf-per-video", (f"models={ONE_SEED}",)),
    "stgnf-avenue": replace(STGNF, dataset="HR-Avenue", config="hr-avenue"),
    "stgnf-poselift": PoseRun("PoseLift", "poselift", "stgnf-per-video"),
    "stgnf-aihub": PoseRun("AIHub", "aihub", "stgnf-per-video", ("dataset.size=1920x1080",), clips=(11, 11)),
}


def measure(name: str, datasets: Path | None, folder: Path, cores: int) -> list[Comparison]:
    """Do one of `RUNS` on its folder in `datasets`. The runs on one dataset share a store."""
    run = RUNS[name]
    root = (datasets or shared("data", "pose_benchmarks")).absolute() / run.dataset
    project, store = folder / run.dataset / name, folder / run.dataset / "store"
    project.mkdir(parents=True, exist_ok=True)
    if run.cameras:
        root = link_cameras(root, run.cameras, folder / run.dataset / "cameras")
    weights = [f"weights={shared('weights', needs=run.weights)}"] if run.weights else []
    command = [
        str(Path(sys.executable).with_name("features")),
        "run",
        "--cores",
        str(cores),
        "--config-file",
        run.config,
    ]
    settings = [*run.settings, *weights, f"root={root}", f"store={store}", "work=work", "report=table"]
    if status := subprocess.run([*command, "--config", *settings], cwd=project, stdout=sys.stderr).returncode:
        raise SystemExit(status)
    library = Library(store, project=project)
    evaluation = read_evaluation(library)
    splits = [video.split for dataset in library.datasets() for video in library.dataset(dataset).values()]
    if run.clips and run.clips != (splits.count("train"), splits.count("test")):
        raise SystemExit(f"{root} is not the recorded sample: {run.title}")
    if not run.cameras and (
        caveats := {caveat for row in evaluation.rows for caveat in row.caveats if PARTIAL.search(caveat)}
    ):
        raise SystemExit(f"{root} is not the complete benchmark: {min(caveats)}")
    return list(compare(evaluation, run.protocol))


def link_cameras(root: Path, cameras: tuple[str, ...], folder: Path) -> Path:
    """Link all training videos, and the test clips of some cameras, into a folder."""
    tested = (f"testing/{kind}/{camera}" for kind in ("trajectories", "frame_level_masks") for camera in cameras)
    for name in ("training", *tested):
        (link := folder / name).parent.mkdir(parents=True, exist_ok=True)
        link.unlink(missing_ok=True)
        link.symlink_to(root / name)
    return folder
