"""Write the mean optical flow magnitude of each video to a CSV file."""

import csv
from pathlib import Path

import numpy as np

import features

library = features.open("store")
with Path(snakemake.output[0]).open("w", encoding="utf-8", newline="") as file:  # noqa: F821
    table = csv.writer(file)
    table.writerow(["video", "pixels per frame"])
    for dataset in library.datasets():
        for video in library.videos(dataset):
            with library.read(dataset, video, "flow") as flow:
                table.writerow([video, f"{np.linalg.norm(flow['flow'][:], axis=1).mean():.3f}"])
