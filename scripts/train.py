"""Train one model."""

from features.utils.startup import program_imports

with program_imports():
    from features.pipeline._jobs import job
    from features.pipeline._planning import run_loader
    from features.pipeline.steps.train import train_model

if __name__ == "__main__":  # a spawned worker process imports this file too
    job.run_job(snakemake, train_model, run_loader._preload_run)  # noqa: F821
