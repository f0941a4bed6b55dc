"""Utilities that import no other layer.

- Arrays: `boxes`, `iou`, `gaps`, `run_lengths`.
- `fixed_failures` decides which recorded failures of videos still hold.
- Users' copies of the workflow import `startup` and `_packages`, so these keep their paths.

The packages:

- `files`: paths, atomic writes, locks and digests.
- `readers`: safe reading of the files that users bring.
- `text`: formatting and quoting.
- `process`: the environment, limits, signals and child processes.
"""
