"""A run, its plan and its keys: the data that all other layers share.

- The run: `run`, with `configured_dataset`, `clip_imports`, `demand` and `backend_names`.
- Its videos: `videos`, `sources`, `recordings`, `shared_boxes`, `metadata_digest`.
- Their labels: `ground_truth`, `timed_labels`.
- What a model gets: `model_inputs`, `lazy_inputs`, `validation_videos`, `validation_notes`.
- The evaluation's key: `evaluation_key`, from `evaluation_scope`, `baseline_footage` and `result_caveats`.
- Its files: `plan`, `receipts`, `manifest` with `samples`, `report_outputs`, `training_checkpoints`.

Building a run and dividing it into jobs belong in `_planning`. A feature's key is defined by `Stages.keys`, in
`features.config.stages`.
"""
