"""CPU time of `snakemake clips` with R(2+1)D, against the steps of the reference extractor.

    python -m bench.r2plus1d [--former CHECKOUT] [--rounds 5]

The baseline follows v-iashin/video_features @a2f61b7, models/r21d: it reads, resizes, normalizes and crops all frames
of a video, then runs torchvision's network on one clip at a time. The variants are interleaved, each in its own process
with one thread and huge pages. They load the same random weights and must give the same features. Needs external data
(docs/development/testing.md). Writes bench/results/r2plus1d.json.
"""

import argparse
import tempfile
from functools import partial
from pathlib import Path
from statistics import median

import numpy as np
import torch

import features
from bench.commands import PROJECT, encoded, python_cpu_seconds, snakemake, videos_in
from bench.machine import save, shared
from features.extract.clips.r2plus1d import R2Plus1dRecipe
from features.extract.clips.r2plus1d_network import R2Plus1d
from features.extract.runtime.networks import init_random
from features.pipeline.workflow import HUGE_PAGES_ENV

CONFIG = "dataset: folder\nroot: videos\nweights: {}\nfeatures: {{clips: r2plus1d}}\nmodels: []\n"
REFERENCE_SCRIPT = """
import sys
from pathlib import Path
import av
import numpy as np
import torch
from torch.nn import functional
from features.extract.runtime.torchvision_shim import import_torchvision
torch.set_num_threads(1)
network = import_torchvision("torchvision.models.video").r2plus1d_18().eval()
network.load_state_dict(torch.load(sys.argv[1]))
network.fc = torch.nn.Identity()
mean = torch.tensor([0.43216, 0.394666, 0.37645])[:, None, None, None]
std = torch.tensor([0.22803, 0.22145, 0.216989])[:, None, None, None]
converter = av.video.reformatter.VideoReformatter()
for path in sys.argv[2:]:
    with av.open(path) as video:
        video.streams.video[0].thread_count = 1
        frames = [converter.reformat(frame, format="rgb24", threads=1).to_ndarray() for frame in video.decode(video=0)]
        frames = np.stack(frames)
    pictures = torch.from_numpy(frames).permute(3, 0, 1, 2).float() / 255
    pictures = functional.interpolate(pictures, (128, 171), mode="bilinear")
    pictures = ((pictures - mean) / std)[None, :, :, 8:120, 30:142]
    with torch.no_grad():
        clips = [network(pictures[:, :, start : start + 16]) for start in range(0, len(frames) - 15, 16)]
    np.save(f"{Path(path).stem}.npy", torch.cat(clips))
"""
# Number of 856x480 videos, and frames per video.
CASES = ((1, 48), (10, 16), (1, 355))
TOLERANCE = 1e-3  # relative to the largest value


def main() -> None:
    """Run the benchmark, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--former", type=Path, help="also measure the version in this checkout")
    parser.add_argument("--rounds", type=int, default=5)
    args = parser.parse_args()
    street = shared("data", "shanghaitech_clip", "01_0015.mp4")
    rows = []
    with tempfile.TemporaryDirectory() as folder:
        base = Path(folder)
        weights = base / R2Plus1dRecipe.published["weights"]
        torch.save(init_random(R2Plus1d, 0).state_dict(), weights)
        for videos, frames in CASES:
            paths = [
                encoded(base / f"{frames}_{number}.mp4", street, frames, 856, 480, frames * number)
                for number in range(videos)
            ]
            variants = {"ours": partial(time_pipeline, PROJECT, weights.parent, paths)}
            if args.former:
                variants["former"] = partial(time_pipeline, args.former.resolve(), weights.parent, paths)
            variants["published"] = partial(time_reference, weights, paths)
            spent: dict[str, list[float]] = {name: [] for name in variants}
            for _ in range(args.rounds):
                with tempfile.TemporaryDirectory(dir=base) as scratch:
                    for name, variant in variants.items():
                        Path(scratch, name).mkdir()
                        spent[name].append(variant(Path(scratch, name)))
                    require_same_features(Path(scratch, "ours"), Path(scratch, "published"))
            seconds = {name: round(median(times), 1) for name, times in spent.items()}
            ratios = [a / b for a, b in zip(spent["ours"], spent["published"], strict=True)]
            rows.append({"videos": videos, "frames": frames, **seconds, "ratio": round(median(ratios), 2)})
            print(rows[-1], flush=True)
    save("r2plus1d", {"rounds": args.rounds, "rows": rows})


def time_pipeline(code: Path, weights: Path, videos: list[Path], folder: Path) -> float:
    """Return the CPU seconds of a checkout's workflow on videos that it has not scanned yet."""
    videos_in(folder, *videos)
    return snakemake(folder, code, "clips", CONFIG.format(weights))


def time_reference(weights: Path, videos: list[Path], folder: Path) -> float:
    """Return the CPU seconds of the reference extractor's steps."""
    arguments = "-c", REFERENCE_SCRIPT, str(weights), *map(str, videos)
    return python_cpu_seconds(folder, PROJECT, *arguments, **dict([HUGE_PAGES_ENV]))


def require_same_features(ours: Path, reference: Path) -> None:
    """Exit unless the store has the reference's features for each video, up to rounding."""
    library = features.open(ours / "store")
    for file in reference.glob("*.npy"):
        expected = np.load(file)
        stored = library.read("videos", f"test/{file.stem}", "clips")["features"][:][:, 0]
        if stored.shape != expected.shape or np.abs(stored - expected).max() > TOLERANCE * np.abs(expected).max():
            raise SystemExit(f"the features of {file.stem} differ from the reference's")


if __name__ == "__main__":
    main()
