"""Estimates of a run's time, size and memory, which the planner, the dry run and the jobs' requests share.

Start with `forecast`. It takes the videos from `footage`, the speeds from `measurements` or else from `costs`, and the
bytes from `sizes`, which also checks the disk space. `_rows`, `_cubes` and `_imports` cover particular features.
`steps` adds up `_models`, `_evaluation` and the report. `_advice` and `_cheaper_features` suggest cheaper settings.

Timing a feature on a sample belongs in `_commands.calibration`, and turning an estimate into a request in
`_snakemake.job_resources`.
"""
