"""A run, its plan and its keys: the data that all other layers share.

- The run: `run`, with `demand`, `backend_names` and `metadata_digest`; `run_model` for models that need all of it.
- Its work: `plan`, and the `scope` that the targets need.
- Its records: `receipts`, `manifest`, `report_outputs`.

The packages:

- `dataset`: the run's videos and their labels.
- `training`: each model's videos, labels and keys, and what it gets.
- `evaluation`: what its evaluation covers, and that key.

Building a run and dividing it into jobs belong in `planning`. `features.config.keys` defines a feature's key, and
`training.model_data` those of a model and its scores.
"""
