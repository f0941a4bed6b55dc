"""Checks that stop a run before any job starts, with one line that says what to do.

- The config: `config_errors`; `trainable` for its models.
- The run's inputs, checked by `_planning.planner.save_plan`: `required_weights`, `_label_lengths`.
- Stored results, checked by each command, and by `survey` for new paths: `stale_results`, with `_stored_imports`.
- The machine, checked by `_snakemake.job_resources`: `preflight`, `_packages`.

The check of disk space is with its estimate, in `estimates.sizes`. A check may also word its problem as a warning, for
a dry run. Other warnings belong in `_notices`, and prompts in `_commands`.
"""
