"""What a run tells its user without stopping: warnings and caveats, one module for each problem, and the work table.

- Before a run, collected by `dry_run.summary.run_warnings`: `code_changes`, with `checkpoints`.
- On stored features, collected by `steps.reporting.caveats`: `clip_shapes`, `damaged_videos`, `missed_people`,
  `moving_camera`, `resized_flow`, and `unscored`, with `unscored_advice` and `weak_poses`.
- In a run's summary: some of `code_changes`, and `work_rows` for the table.

A problem that must stop the run belongs in `checks`, and a caveat that enters the evaluation's key in
`state.evaluation.caveats`. A warning that a lower layer needs stays there, such as `planning.split_folder`.
"""
