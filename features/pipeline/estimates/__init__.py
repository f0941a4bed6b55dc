"""Estimates of a run's time, size and memory, which the planner, the dry run and the jobs' requests share.

Start with `forecast`. It takes the videos from `footage`, the speeds from `measurements` or else from `costs`, and the
bytes from `sizes`. `steps` adds the models and the report, and `_advice` suggests cheaper settings.

Timing a feature on a sample belongs in `_commands.calibration`, and turning an estimate into a request in
`_snakemake.job_resources`.
"""
