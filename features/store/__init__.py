"""The content-addressed feature store: keys, artifact formats, atomic commits, manifests and verification.

Start with `library`, which reads by name, and `store`, which reads and writes one `artifact` by its key.

- Keys and paths: `digest`, `layout`; `links` keeps writers from following symbolic links.
- Writing: `artifact_writer` fills a file, `commit` is atomic, and `leases` and `lease_holders` prevent double work.
  `segments` and `parts` hold partial results.
- Names: a `manifest` maps them to keys. `row_tables` lists the features that cannot be read without another.
  `pointers` stand for artifacts in a user's Snakemake rules.

The packages:

- `arrays`: an artifact's arrays and tables, as programs see them.
- `formats`: its bytes, as Zarr in a zip file or as HDF5, and their checksums.
- `chunks`: reading a few chunks of a long artifact.
- `lookup`: from a name to a key, and which videos a dataset has.
- `runs`: which runs are trials, and which is a config's own. `runs.times` has the rule for the latest run.
- `retention`: what is in use. `garbage` works out from it what may be deleted.
- `sharing`: linked and remote stores, and copies between stores.
- `inspection`: the origin, differences, size and integrity of stored artifacts.
"""
