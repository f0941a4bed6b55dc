"""Score the videos with one model."""

from features.utils.startup import program_imports

with program_imports():
    from features.pipeline._jobs import job
    from features.pipeline._planning import run_loader
    from features.pipeline.steps.train import score_model

if __name__ == "__main__":  # a spawned worker process imports this file too
    job.run_job(snakemake, score_model, run_loader._preload_run)  # noqa: F821
