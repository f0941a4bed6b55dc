"""Runs a plan without Snakemake if there is nothing to schedule, as after an edit of a model.

Under Snakemake, each job imports the package again, which takes longer than a small model. Here one process imports
it, and forks for each job. The jobs run the same scripts, and write the same logs and receipts.

conditions  which runs qualify
loop        the order of the jobs
program     the process that the launcher starts instead of Snakemake
"""
