"""X-CLIP on real clips: exported features against a plain transformers script, and the zero-shot example.

python -m bench.xclip --weights weights
"""

import argparse
import shutil
import subprocess
import sys
import tempfile
from contextlib import chdir
from pathlib import Path

import av
import numpy as np

from bench.acceptance import run_config
from bench.support.machine import save, shared
from features.extract.adapters.huggingface import find_model

MODEL = "microsoft/xclip-base-patch32"
EXAMPLE = Path(__file__).parents[1] / "examples/zero_shot/fights.yaml"
COMPARED = ("fi026", "fi105", "nofi009")
CLIP_FRAMES = 8


def main() -> None:
    """Run both measurements, and save the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--weights", type=Path, default=Path("weights"), help="where X-CLIP is, or is downloaded to")
    weights = parser.parse_args().weights.absolute()
    fights = shared("cases", "acceptance", "data", "fights", needs=["test", "labels/test"])
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        errors = export_errors(fights / "test", weights)
        print(errors, flush=True)
        for part in ("test", "labels/test"):  # no training video is needed
            shutil.copytree(fights / part, Path("fights", part))
        _, rows = run_config(Path("fights"), EXAMPLE, weights, cores=1)
    save("xclip", {"feature_errors": errors, "zero_shot": rows})


def export_errors(videos: Path, weights: Path) -> dict[str, dict[str, float]]:
    """Run the two commands of the manual, and return each video's largest difference from the plain script."""
    Path("videos").mkdir()
    for name in COMPARED:
        shutil.copy(videos / f"{name}.mp4", "videos")
    command, options = Path(sys.executable).parent / "features", ["--get-weights", "--weights", weights, "--cores", "1"]
    subprocess.run([command, "run", "videos", "--config", f"clips={MODEL}", *options], check=True)
    subprocess.run([command, "export", "clips", "--format", "plain", "--out", "npy"], check=True)
    return {
        name: {"error": float(abs(np.load(f"npy/{name}.npy") - plain).max()), "largest_value": float(abs(plain).max())}
        for name, plain in plain_features(find_model(MODEL, [weights])).items()
    }


def plain_features(model: Path) -> dict[str, np.ndarray]:
    """Compute each video's features (clips, channels) with PyAV and transformers alone."""
    import torch
    from transformers import AutoImageProcessor, AutoModel

    network, processor = AutoModel.from_pretrained(model), AutoImageProcessor.from_pretrained(model, backend="pil")
    features = {}
    for name in COMPARED:
        with av.open(f"videos/{name}.mp4") as container:
            frames = [frame.to_ndarray(format="rgb24") for frame in container.decode(video=0)]
        frames += frames[-1:] * (-len(frames) % CLIP_FRAMES)
        clips = [frames[start : start + CLIP_FRAMES] for start in range(0, len(frames), CLIP_FRAMES)]
        with torch.inference_mode():
            features[name] = network.get_video_features(**processor(clips, return_tensors="pt")).pooler_output.numpy()
    return features


if __name__ == "__main__":
    main()
