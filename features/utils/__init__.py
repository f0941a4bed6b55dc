"""Utilities that import no other layer.

- Arrays: `boxes`, `iou`, `gaps`, `run_lengths`.
- `fixed_failures` decides which recorded failures of videos still hold.
- `packages` checks the installed packages, and `startup` shortens the start of a program.

The packages:

- `files`: paths, atomic writes, locks and digests.
- `readers`: safe reading of the files that users bring.
- `text`: formatting and quoting.
- `process`: the environment, limits, signals and child processes.
"""
