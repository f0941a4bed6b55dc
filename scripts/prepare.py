"""Render the videos of a synthetic dataset."""

from features.utils.startup import program_imports

with program_imports():
    from features.pipeline.job import run_job
    from features.pipeline.steps.prepare import prepare

run_job(snakemake, prepare)  # noqa: F821
