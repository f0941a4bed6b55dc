"""Warnings and caveats: each module examines a run for one problem, and returns the lines for the user.

- Before a run, collected by `_dry_run.summary.run_warnings`: `code_changes`, with `checkpoints` and `renamed_videos`.
- On stored features, collected by `steps.caveats.collect_caveats`: `clip_shapes`, `coordinates`, `missed_people`,
  `moving_camera`, `resized_flow`, and `unscored`, with `unscored_advice` and `weak_poses`.
- In a run's summary: `repeated_frames`, `work_rows`.

A problem that must stop the run belongs in `checks`, and a caveat that enters the evaluation's key in
`_state.result_caveats`.
"""
