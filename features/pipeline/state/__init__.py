"""A run, its plan and its keys: the data that all other layers share.

- The run: `run`, with `demand`, `backend_names` and `metadata_digest`; `run_model` for models that need all of it.
- Its work: `plan`, and the `scope` that the targets need.
- Its records: `receipts`, `manifest`, `report_outputs`.

The packages:

- `dataset`: the run's videos and their labels.
- `training`: what its models get.
- `evaluation`: what its evaluation covers, and that key.

Building a run and dividing it into jobs belong in `planning`. A feature's key is defined by `Stages.keys`, in
`features.config.stages`.
"""
