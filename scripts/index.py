"""Index one batch of videos: content hash, frame count and timestamps."""

from features.pipeline.job import run
from features.pipeline.steps.extract import index_batch

run(snakemake, index_batch)  # noqa: F821
