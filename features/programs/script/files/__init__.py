"""Which files a script's commands get.

- `checkout` writes the code at a commit, and `score_code` finds the files that only `score` needs.
- `named_paths` decides what the files and folders outside the code add to a key. `job_writes` records which of them
  the script has written itself. `saved_files` keeps `score` from reading another training's.
- `score_folder` restores the training's folder from its `features.exchange.file_archive`, with the files of `score`.
"""
