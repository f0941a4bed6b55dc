"""Write the report."""

from features.utils.startup import program_imports

with program_imports():
    from features.pipeline.steps import run_job
    from features.pipeline.steps.report_choice import write_page_or_table

if __name__ == "__main__":  # a spawned worker process imports this file too
    run_job(snakemake, write_page_or_table)  # noqa: F821
