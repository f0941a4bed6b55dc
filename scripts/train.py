"""Train one model."""

from features.pipeline.job import run_job
from features.pipeline.steps.train import train_model

run_job(snakemake, train_model)  # noqa: F821
