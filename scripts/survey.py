"""Check the videos against their labels and the free disk space, and write the config's manifest."""

from features.utils.startup import program_imports

with program_imports():
    from features.pipeline.steps import run_job
    from features.pipeline.steps.prepare import survey

if __name__ == "__main__":  # a spawned worker process imports this file too
    run_job(snakemake, survey)  # noqa: F821
