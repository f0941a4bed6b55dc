"""The endpoint error of stored flow on Middlebury's eight training pairs, through `features run` and `features export`.

    python -m bench.middlebury FOLDER

`mean` averages the pairs. `slow` and `fast` pool the pixels of all pairs, by their true motion.
Writes bench/results/middlebury.json.
"""

import shutil
import tempfile
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from bench.support.machine import save, shared
from bench.support.quality import parse_data_folder, run_and_export

PAIRS = ("Dimetrodon", "Grove2", "Grove3", "Hydrangea", "RubberWhale", "Urban2", "Urban3", "Venus")
IMAGES = ("other-data/{}/frame10.png", "other-data/{}/frame11.png")
TRUTH = "other-gt-flow/{}/flow10.flo"
UNKNOWN = 1e9  # larger components mark pixels without ground truth
FAST = 10  # pixels
BACKENDS = [
    *({"backend": "tvl1", "variant": variant} for variant in ("tsn", "denseflow", "opencv")),
    *({"backend": "dis", "quality": quality} for quality in ("medium", "fast", "ultrafast")),
    "raft-small",
]


def main() -> None:
    """Run the benchmark, then print and save the results."""
    data = parse_data_folder(__doc__, [path.format(pair) for pair in PAIRS for path in (*IMAGES, TRUTH)])
    weights = shared("weights", needs=["raft-small.pth"])
    truths = {pair: cv2.readOpticalFlow(str(data / TRUTH.format(pair))) for pair in PAIRS}
    rows = []
    with tempfile.TemporaryDirectory() as folder:
        videos = Path(folder, "videos")
        for pair in PAIRS:
            (videos / pair).mkdir(parents=True)
            for image in IMAGES:
                shutil.copy(data / image.format(pair), videos / pair)

        for backend in BACKENDS:
            out = run_and_export(videos, {"flow": backend}, "flow", "npy", weights)
            flows = {pair: np.load(out / f"{pair}_flow.npy")[0] for pair in PAIRS}
            rows.append({"flow": backend, **endpoint_errors(flows, truths)})
            print(rows[-1], flush=True)
    save("middlebury", {"rows": rows})


def endpoint_errors(flows: dict[str, np.ndarray], truths: dict[str, np.ndarray]) -> dict[str, Any]:
    """Compare each pair's flow (height, width, 2) with its ground truth, where that is known. Errors are in pixels."""
    errors, fast = {}, {}
    for pair, truth in truths.items():
        known = (np.abs(truth) < UNKNOWN).all(axis=2)
        errors[pair] = np.linalg.norm(flows[pair][known] - truth[known], axis=1)
        fast[pair] = np.linalg.norm(truth[known], axis=1) >= FAST

    pooled = np.concatenate([*errors.values()])
    is_fast = np.concatenate([*fast.values()])
    return {
        "mean": rounded_mean([values.mean() for values in errors.values()]),
        "slow": rounded_mean(pooled[~is_fast]),
        "fast": rounded_mean(pooled[is_fast]),
        "pairs": {pair: rounded_mean(values) for pair, values in errors.items()},
        "fast_pixels": {pair: int(mask.sum()) for pair, mask in fast.items() if mask.any()},
    }


def rounded_mean(values: Any) -> float:
    return round(float(np.mean(values)), 4)


if __name__ == "__main__":
    main()
