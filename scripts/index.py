"""Index one batch of videos: content hash, frame count and timestamps."""

from features.utils.startup import program_imports

with program_imports():
    from features.pipeline.steps import run_job
    from features.pipeline.steps.index import index_batch

if __name__ == "__main__":  # a spawned worker process imports this file too
    run_job(snakemake, index_batch)  # noqa: F821
