"""A run, its plan and its keys: the data that all other layers share.

- The run: `run`, with `dataset.configured`, `dataset.clip_imports`, `demand` and `backend_names`.
- Its videos: `dataset.videos`, `dataset.sources`, `dataset.recordings`, `dataset.shared_boxes`, `metadata_digest`.
- Their labels: `dataset.ground_truth`, `dataset.timed_labels`.
- What a model gets: `training.model_inputs`, `training.lazy_inputs`, `training.validation_videos`,
  `training.validation_notes`.
- The evaluation's key: `evaluation.key`, from `evaluation.scope`, `evaluation.baseline_footage` and
  `evaluation.caveats`.
- Its files: `plan`, `receipts`, `manifest` with `dataset.samples`, `report_outputs`, `training.checkpoints`.

Building a run and dividing it into jobs belong in `planning`. A feature's key is defined by `Stages.keys`, in
`features.config.stages`.
"""
