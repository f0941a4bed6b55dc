"""The model that runs the user's own class: its recipe, its training, and what `fit` and `score` return.

A stored model has these parts:

- Statistic `state`: `[name, array, dtype, shape]` for each top-level array that `fit` returned.
- Array `fit-changes`: uint8: JSON with the rest of the state, and what `fit` changed; absent if there is neither.
- Array `fit-data`: uint8: the bytes of the arrays and tensors in that JSON.
- Statistic `fit_changes_version`: the format of these two; 1 if absent. Scoring rejects a later one.
- Statistics `opened_files`, `fit_outputs`: path -> SHA-256, for files that the key does not cover: those that `fit`
  read, and those that it wrote.
- Statistic `mapping_order`: place -> names, for each mapping among the options; also in scores and features. Absent
  before 0.19.0, and if there is no mapping.
- Statistic `opened_store`: whether the code opened a store itself; also in scores, and in features if true. Only
  from 0.2.0 to 0.17.0.
- Statistic `validation_sources`: the digests of the videos that `fit` got as `validation`. Absent before 0.3.0.
- Statistic `fit_check`: the recipe whose `score` was used to check the restored model.

Version 1 of `fit-changes` has these fields:

- `changes`: `[operation, place, value]`, applied to a new instance. Operations are `set`, `fill` (in place), `delete`
  and `lose` (not storable). A place is a list of steps, `[".", attribute]` or `["[", key]`, from `self` or a module.
- `returned`: the rest of the state, or `null`.
- `blobs`: where each array's bytes are: a length in `fit-data`, the name of a state array, or `[number]` of an earlier
  blob.
- `modules`: the user's modules to import first.
- `opaque`: the places that `fit` may have changed in ways that cannot be detected.

A value is a JSON scalar, or an object that is tagged `array`, `tensor`, `torch`, `device`, `container`, `generator`,
`record`, `instance`, `named`, `at`, `same` or `lost`.
"""
