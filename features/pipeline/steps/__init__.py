"""What jobs do. Each script of the workflow passes one step to `run_job`, or to `train.run_model_job`.

- Before the features: `prepare` renders synthetic videos, `index` reads each video, and `prepare.survey` checks them.
- Features: `extract`, with `worker_pool`, `extract_video` and `extract_segments`; `repair` for damaged artifacts.
- Models: `train` trains and scores. `evaluate` compares them with `baseline_systems`.
- The report: `report_choice` writes `_summary` alone, or the page of `report`, with `caveats`, `previews`,
  `event_labels` and `feature_section`. `_partial_report` evaluates and reports if only models failed.

A step reads its inputs, calls the code that computes, and stores the result. That code belongs in `features.extract`,
`features.models`, `features.evaluate` or `features.report`, and what every job needs belongs in `_jobs`.
"""

from features.pipeline._jobs.job import run_job as run_job
