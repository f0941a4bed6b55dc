"""Entry points outside Snakemake: what the command line and the Python API call.

- `features run`: `launcher` starts Snakemake, unless `direct` can run the jobs in a row. Before that come `get_data`,
  `weights_prompt` and `calibration`.
- Computing without a plan: `compute`, `compute_manifest`, `recompute`.
- Reading a finished run: `stored_inputs`, `scored_videos`, `source_frames`, `source_windows`.
- False alarms that a user marks: `feedback`, `feedback_marks`.

Arguments and their parsing belong in `features.cli`. What a rule or a job needs belongs in a lower layer.
"""
