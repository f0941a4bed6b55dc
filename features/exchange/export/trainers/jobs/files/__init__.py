"""Which files a script's commands get, and which they leave.

- `checkout` writes the code at a commit, and `score_code` finds the files that only `score` needs.
- `named_paths` decides what the files and folders outside the code add to a key. `job_writes` records which of them
  the script has written itself. `saved_files` keeps `score` from reading another training's.
- `archive` stores a command's folder as a tar archive, and restores it. `score_folder` adds the files of `score`.
"""
