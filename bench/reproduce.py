"""The plan's time and disk space for each experiment of docs/guides/reproduce.md, with `device: cuda`.

    python -m bench.reproduce

These are estimates of the cost model, not measurements. Each dataset is replaced by a list of as many videos, with
their mean length and usual size, so no data, weights or GPU are needed. Writes bench/results/reproduce.json.
"""

import shlex
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from bench.support.machine import save
from features.config.files.yaml_loader import parse_key_values
from features.config.resolve import resolve
from features.config.schema import load_config, open_store
from features.datasets.base import ABNORMAL, NORMAL, Annotation, Dataset, Split, Video
from features.extract.pretrained.weights import allow_missing_weights
from features.installation import find_config_file
from features.pipeline.estimates.forecast import Forecast
from features.pipeline.estimates.measurements import measured_rates
from features.pipeline.estimates.sizes import scratch_bytes
from features.pipeline.estimates.steps import estimate_steps
from features.pipeline.planning.run_loader import build_run, open_dataset
from features.pipeline.state.dataset.sources import lookup_videos, scan_cache_for
from features.utils.text.formatting import format_size


class Footage(NamedTuple):
    """The (videos, frames) of each split, and the (height, width) of a frame."""

    train: tuple[int, int]
    test: tuple[int, int]
    size: tuple[int, int]


PED1 = Footage((34, 6800), (36, 7200), (158, 238))
PED2 = Footage((16, 2550), (12, 2010), (240, 360))
AVENUE = Footage((16, 15_328), (21, 15_324), (360, 640))
SHANGHAITECH = Footage((330, 275_000), (107, 40_791), (480, 856))
SHANGHAITECH_HR = SHANGHAITECH._replace(test=(101, 38_697))
SHANGHAITECH_WEAK = Footage((238, 174_000), (199, 141_870), (480, 856))
UBNORMAL = Footage((268, 116_000), (211, 92_640), (720, 1280))
UCF_CRIME = Footage((1610, 12_630_000), (290, 1_111_808), (240, 320))
# We do not know the lengths of these datasets. The page states the assumptions.
LAD2000 = Footage((1500, 1500 * 1500), (500, 500 * 1500), (240, 320))
ONE_HOUR_1080P = Footage((48, 48 * 1800), (12, 12 * 1800), (1080, 1920))

WITH_MASKS = "'dataset={name: ucsd, part: ped1, labels: masks}'"
POSE_DATASETS = {"": SHANGHAITECH, "dataset=shanghaitech-hr": SHANGHAITECH_HR, "dataset=ubnormal": UBNORMAL}
# Config -> the arguments of --config -> its footage.
EXPERIMENTS = {
    "lbrspr": {
        "": PED2,
        WITH_MASKS: PED1,
        "dataset=avenue": AVENUE,
        "dataset=shanghaitech": SHANGHAITECH,
    },
    "lbrspr-released": {"": PED2},
    "stgnf": POSE_DATASETS | {"dataset=aihub": ONE_HOUR_1080P, "dataset=njust": ONE_HOUR_1080P},
    "stgnf-alphapose": POSE_DATASETS | {"dataset=aihub": ONE_HOUR_1080P},
    "lad": {
        "": LAD2000,
        "'dataset={name: lad2000, part: UCSDPed2}'": PED2,
        "'dataset={name: lad2000, part: Avenue}'": AVENUE,
        "'dataset={name: lad2000, part: shanghaitech}'": SHANGHAITECH_WEAK,
        "'dataset={name: lad2000, part: UCF_Crime}'": UCF_CRIME,
        "dataset=ucsd": PED2,
        "dataset=avenue": AVENUE,
        "dataset=shanghaitech-weak": SHANGHAITECH_WEAK,
        "dataset=ucf_crime": UCF_CRIME,
    },
    "cnn-gru": {"": PED2, WITH_MASKS: PED1},
}


class ListedVideos(Dataset):
    """Videos that have a shape but no files. With `labelled`, every second one is abnormal."""

    def __init__(self, name: str, folder: Path, footage: Footage, labelled: bool) -> None:
        self.name, self.footage, self.labelled = name, footage, labelled
        super().__init__(folder, folder)

    def videos(self) -> Sequence[Video]:
        """List the training videos, then the test videos."""
        splits: list[Split] = ["train", "test"]
        annotations = Annotation(NORMAL), Annotation(ABNORMAL if self.labelled else NORMAL)
        return [
            Video(f"{split}/{number}", self.folder / f"{split}{number}.mp4", split, annotation=annotations[number % 2])
            for split in splits
            for number in range(getattr(self.footage, split)[0])
        ]

    def expected_shape(self, video: Video) -> tuple[int, int, int, float]:
        """Return the frames, height, width and frame rate."""
        videos, frames = getattr(self.footage, video.split)
        return round(frames / videos), *self.footage.size, 25.0


def main() -> None:
    """Plan every experiment, then print and save the table."""
    rows = []
    for config, datasets in EXPERIMENTS.items():
        for setting, footage in datasets.items():
            with tempfile.TemporaryDirectory() as folder:
                cells = cost_cells(forecast(config, parse_key_values(shlex.split(setting)), footage, folder))
            options = f" --config {setting}" if setting else ""
            rows.append({"command": f"features run --config-file {config}{options}", **cells})
            print("|", " | ".join(rows[-1].values()), "|", flush=True)
    save("reproduce", {"rows": rows})


def forecast(name: str, changes: dict[str, Any], footage: Footage, folder: str) -> Forecast:
    """Plan a shipped config on this footage, with an empty store."""
    places = {key: Path(folder, key) for key in ("store", "work", "weights")}
    config = load_config(find_config_file(name), device="cuda", **places, **changes)
    dataset_name, store = open_dataset(config).name, open_store(config)
    with allow_missing_weights():
        stages = resolve(config, dataset_name)
    labelled = any(stage.recipe.taught for stage in stages.models)
    dataset = ListedVideos(dataset_name, Path(folder), footage, labelled)
    videos = lookup_videos(scan_cache_for(config, store), dataset.videos(), stages.roles)
    return Forecast(build_run(config, "", dataset, stages, store, videos), measured_rates(config.work))


def cost_cells(plan: Forecast) -> dict[str, str]:
    """Format the hours of the GPU's and the CPUs' jobs, the size of the features, and the largest temporary file."""
    seconds = {name: float(plan.seconds(name)[plan.wanted[name]].sum()) for name in plan.wanted}
    on_gpu = sum(seconds[name] for name in plan.run.stages.features if plan.on_gpu(name))
    scratch = max(scratch_bytes(plan.run, plan.footage.videos).values(), default=0)
    disk = format_size(sum(map(plan.stored_bytes, plan.run.stages.features)))
    steps = estimate_steps(plan)
    return {
        "gpu_hours": format_hours(on_gpu + steps.seconds - steps.baselines),
        "cpu_hours": format_hours(sum(seconds.values()) - on_gpu + steps.baselines),
        "disk": disk + (f" + {format_size(scratch)}" if scratch else ""),
    }


def format_hours(seconds: float) -> str:
    """Round to two significant digits, and to at least 0.1."""
    return f"{max(0.1, round(float(f'{seconds / 3600:.2g}'), 1)):,g}"


if __name__ == "__main__":
    main()
