"""Evaluate all scores and the baselines."""

from features.utils.startup import program_imports

with program_imports():
    from features.pipeline.steps import run_job
    from features.pipeline.steps.evaluate import evaluate_scores

if __name__ == "__main__":  # a spawned worker process imports this file too
    run_job(snakemake, evaluate_scores)  # noqa: F821
