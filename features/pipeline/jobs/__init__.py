"""The runtime of a job, whatever its step.

- Its process: `job` runs a step and writes the receipt; `forking` and `shared_jobs` run several in a row.
- Its hardware: `visible_gpus`.
- Its output: `job_logging`, `job_warnings`, `progress`, `training_progress`.
- Its access to the store: `artifact_wait`, `provisional_index`, `part_store`, `score_cache`.
- Its failures: `out_of_memory`, `killed_jobs`.

What a particular rule does belongs in `steps`, and what a job requests from a scheduler in `snakemake.job_resources`.
"""
