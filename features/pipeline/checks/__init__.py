"""Checks that stop a run before any job starts, with one line that says what to do.

- The config: `config_errors`; `trainable` for its models.
- The run's inputs, checked by `_planning.planner.save_plan`: `required_weights`, `_label_lengths`.
- The machine, checked by `_snakemake.job_resources`: `preflight`, `_packages`.

A check changes nothing and asks nothing: prompts belong in `_commands`. A problem that does not stop the run belongs
in `_notices`.
"""
