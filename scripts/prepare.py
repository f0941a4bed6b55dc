"""Render the videos of a synthetic dataset."""

from features.pipeline.job import run
from features.pipeline.steps.prepare import prepare

run(snakemake, prepare)  # noqa: F821
