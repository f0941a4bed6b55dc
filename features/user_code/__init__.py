"""The user's own code: finding, hashing and running it.

`references` parses a `FILE.py:NAME`, and `modules` finds the files that it imports on the `import_path`. `video_names`
finds out whether it computes with videos' names. `provenance`, `plugin_source` and `mapping_order` have what an
artifact records of it, and `failures` tells its errors from ours.

The packages:

- `hashing`: the code's part of a key, without running it.
- `running`: loading and calling it.
- `object_graph`: storing what its `fit` has changed.
"""
