"""Score the videos with one model."""

from features.utils.startup import program_imports

with program_imports():
    from features.pipeline.steps.train import run_model_job, score_model

if __name__ == "__main__":  # a spawned worker process imports this file too
    run_model_job(snakemake, score_model)  # noqa: F821
