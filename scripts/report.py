"""Write the report."""

from features.utils.startup import _rare_collections, program_imports

with program_imports():
    from features.pipeline.job import run_job

    if str(snakemake.output[0]).endswith(".html"):  # noqa: F821
        from features.pipeline.steps.report import write_report
    else:  # `report: table` saves the page's imports
        from features.pipeline.steps._summary import write_table as write_report

if __name__ == "__main__":  # a spawned worker process imports this file too
    with _rare_collections():
        run_job(snakemake, write_report)  # noqa: F821
