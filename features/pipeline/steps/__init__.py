"""What jobs do. Each script of the workflow passes one step to `run_job`, or to `train.run_model_job`.

In the order of a run, the steps are in `prepare`, `index`, `extract`, `train`, `evaluate` and `report_choice`. The
other modules are their parts. `_partial_report` runs the last two if only models failed.

A step reads its inputs, calls the code that computes, and stores the result. That code belongs in `features.extract`,
`features.models`, `features.evaluate` or `features.report`, and what every job needs belongs in `_jobs`.
"""

from features.pipeline._jobs.job import run_job as run_job
