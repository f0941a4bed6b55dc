"""A run's dataset. `configured` opens it, and `videos` is the table of its videos.

- Their digests and indexes: `sources`, `recordings`, `rate_notes`.
- Their precomputed files: `clip_imports`, `pose_digests`, `shared_boxes`.
- Their labels: `ground_truth`, `timed_labels`, `planned_labels`.
- `samples` recognises a run on a few of an earlier run's videos.
"""
