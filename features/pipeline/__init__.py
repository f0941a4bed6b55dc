"""The pipeline: planning a run from a config, the jobs that execute it, and the state that they share.

Start with `run_loader`, which turns a config into a `run`, and `planner`, which divides its missing work into jobs.

- What exists: `run`, `videos`, `sources`, `provisional_index`, `inspection`, `manifest`, `evaluation_key`.
- Before a run: `checks`, `estimates`, `_dry_run` for its cost and reasons, and `_get_data` for a dataset's files.
- The plan: `plan` is the file that jobs read; `dependencies`, `segment_jobs` and `_planning` shape its DAG.
- Snakemake: `workflow` is what the rules call, with `_snakemake`, `snakemake_config`, `job_resources`, `job_labels` and
  `backend_names`. `launcher` starts it for `features run`, unless `_direct` can run the jobs in a row.
- As a module of another workflow: `_embedding`.
- A job: `job` calls one of the `steps`, and writes one of the `receipts`; `job_logging`, `progress`, `artifact_wait`,
  `out_of_memory`, and `_processes` for forked jobs.
- Models' inputs and scores: `model_inputs`, `_training`, `ground_truth`, `score_cache`, `part_store`.
- What is evaluated, and with which caveats: `_evaluation`, `baseline_footage`, and `_coverage` for unscored people.
- Notices, and the end of a run: `_reporting`, `failed_models`, `partial_report`, `reuse_summary`.
- Without a plan: `compute`, `compute_manifest`, `recompute`, `source_frames`, `source_windows`.
- False alarms that a user marks: `feedback`, `feedback_marks`, `scored_videos`.
"""
