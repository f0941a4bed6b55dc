"""Runs a plan without Snakemake if there is nothing to schedule, as with a short clip or after an edit of a model.

Under Snakemake, each job imports the package again, which takes longer than a small job. Here one process imports
it, and forks for each job. The jobs run the same scripts, and write the same logs and receipts.

conditions      which runs qualify
workflow_files  whether the workflow is still the one that this package replaces
program         the process that the launcher starts instead of Snakemake
loop            the order of the jobs
forked_job      one job
"""
