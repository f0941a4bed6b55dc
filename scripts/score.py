"""Score the videos with one model."""

from features.pipeline.job import run
from features.pipeline.steps.train import score_model

run(snakemake, score_model)  # noqa: F821
