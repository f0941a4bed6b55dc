"""The inputs of a user's own rules: a pointer for each feature of each video, or one for a whole target.

- `inputs` decides which files a job gets, and which of the plan's jobs it must wait for. Start there.
- `pointer_folder` keeps the files, and `wildcards` turns a video's name into a part of a path.
- `hooks` has what Snakemake must do differently for them.

The format of a pointer is in `features.store.pointers`, and its content comes from `planning.targets`.
"""
