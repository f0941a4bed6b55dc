"""Score the videos with one model."""

from features.utils.startup import program_imports

with program_imports():
    from features.pipeline.job import run_job
    from features.pipeline.run_loader import _preload_run
    from features.pipeline.steps.train import score_model

if __name__ == "__main__":  # a spawned worker process imports this file too
    run_job(snakemake, score_model, _preload_run)  # noqa: F821
