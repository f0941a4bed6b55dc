"""Extract one feature for one batch of videos."""

from features.utils.startup import program_imports

with program_imports():
    from features.pipeline.steps import run_job
    from features.pipeline.steps.extract import extract_batch

if __name__ == "__main__":  # a spawned worker process imports this file too
    run_job(snakemake, lambda job: extract_batch(job, snakemake.params.feature))  # noqa: F821
