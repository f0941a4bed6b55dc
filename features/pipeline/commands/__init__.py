"""Entry points outside Snakemake: what the command line and the Python API call.

- `features run`, in the order in which `features.cli.shared.running.execution` calls them: `get_data`,
  `weights_prompt`, `calibration`, and `launcher`, which starts Snakemake, or `direct` to run the jobs in a row.
- Computing without a plan: `compute`, `compute_manifest`, `recompute`.
- Reading a finished run: `stored_inputs`, `scored_videos`, `source_videos`, `source_frames`, `source_windows`.
- False alarms that a user marks: `feedback`, `feedback_marks`.

Arguments and their parsing belong in `features.cli`. What a rule or a job needs belongs in a lower layer.
"""
