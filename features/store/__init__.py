"""The content-addressed feature store: keys, artifact formats, atomic commits, manifests and verification.

Start with `library`, which reads by name, and `store`, which reads and writes one `artifact` by its key.

- Keys and paths: `digest`, `layout`.
- Arrays: `arrays` declares them, and `invariants` checks their values; `lazy`, `table`, `excerpt` and `unpacked` read
  them.
- Writing: `_artifact_writer` fills a file, `commit` is atomic, and `leases` prevent double work. `segments` and `parts`
  hold partial results.
- Names: a `manifest` maps them to keys; `naming`, `selection`, `video_metadata`.
- Disk space: `gc`.

The packages:

- `_formats`: the bytes of an artifact, as Zarr in a zip file or as HDF5, and their checksums.
- `_chunks`: reading a few chunks of a long artifact.
- `_lookup`: from a name to a key, and which videos a dataset has.
- `_runs`: which runs are trials, and which is a config's own. `_run_times` has the rule for the latest run.
- `_retention`: what is in use. `_garbage` works out from it what `gc` may delete.
- `_sharing`: linked and remote stores, and copies between stores.
- `_inspection`: the origin, differences, size and integrity of stored artifacts.
"""
