"""Render the videos of a synthetic dataset."""

from features.utils.startup import program_imports

with program_imports():
    from features.pipeline.steps import run_job
    from features.pipeline.steps.prepare import prepare

if __name__ == "__main__":  # a spawned worker process imports this file too
    run_job(snakemake, prepare)  # noqa: F821
