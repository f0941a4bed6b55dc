"""The content-addressed feature store: keys, artifact formats, atomic commits, manifests and verification.

Start with `library`, which reads by name, and `store`, which reads and writes one `artifact` by its key.

- Keys and paths: `digest`, `layout`.
- Arrays: `arrays` declares them; `lazy`, `table`, `resized`, `excerpt`, `zarr_group` and `unpacked` read them.
- File formats: `zarr_zip`, built on `zipped`, `codecs` and `ranges`; and `hdf5`.
- Writing: `commit` is atomic, and `leases` prevent double work. `segments` and `parts` hold partial results.
- Names: a `manifest` maps them to keys; `naming`, `selection`, `video_metadata`. `_listings` has the rule for which
  videos a dataset has, `_run_times` for the latest run, and `_runs` for trials. `_trial_warning` announces them.
- Integrity: `checksums`, `invariants`, `verify`.
- Origins: `provenance`, `recipe_diff`.
- Disk space: `usage`, `gc`. `_retention` has the rule for what is in use.
- Other stores: `linked`, `copying`, `renaming`, `remote`, `hub`, `retry`.
"""
