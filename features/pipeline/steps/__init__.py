"""What jobs do. Each script of the workflow passes one step to `run_job`, or to `train.run_model_job`.

- Before the features: `prepare` renders synthetic videos, `index` reads each video, and `prepare.survey` checks them.
- Features: `extract`, with `extraction.worker_pool`, `extraction.video` and `extraction.segments`; `repair` for damaged
  artifacts.
- Models: `train` trains and scores. `evaluate` compares them with `evaluation.baseline_systems`.
- The report: `report_choice` writes `reporting.summary` alone, or the page of `report`, with `reporting.caveats`,
  `reporting.previews`, `reporting.event_labels` and `reporting.feature_section`. `reporting.partial_report` evaluates
  and reports if only models failed.

A step reads its inputs, calls the code that computes, and stores the result. That code belongs in `features.extract`,
`features.models`, `features.evaluate` or `features.report`, and what every job needs belongs in `jobs`.
"""

from features.pipeline.jobs.job import run_job as run_job
