"""Estimates of a run's time, size and memory, which the planner, the dry run and the jobs' requests share.

Start with `forecast`. It takes the videos from `footage`, the speeds from `measurements` or else from `costs` and
`gpu`, and the bytes from `sizes`, which also checks the disk space. `rows`, `cubes` and `imports` cover some features.
`steps` adds up `models`, `evaluation` and the report. `advice` and `cheaper_features` suggest cheaper settings.

Timing a feature on a sample belongs in `commands.calibration`, and turning an estimate into a request in
`snakemake.job_resources`.
"""
