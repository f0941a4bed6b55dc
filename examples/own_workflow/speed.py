"""Write the mean optical flow magnitude of one video as a row of a CSV file."""

import csv
from pathlib import Path
from urllib.parse import unquote

import numpy as np

import features

with features.read(snakemake.input[0]) as artifact:  # noqa: F821
    speed = np.linalg.norm(artifact["flow"][:], axis=1).mean()

video = unquote(snakemake.wildcards.video)  # noqa: F821
with Path(snakemake.output[0]).open("w", encoding="utf-8", newline="") as file:  # noqa: F821
    csv.writer(file).writerow([video, f"{speed:.3f}"])
