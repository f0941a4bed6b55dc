"""Code that several commands share.

- Options: `arguments`, `overrides`, and `ignored` for those that a command does not use.
- What the options select: `configs`, `stores`, `exact_run`, `trained_model`, `selected_pins`.
- Output: `output`; `advice`, `unpin_advice` and `config_options` word the commands that a message advises.
- Parts of particular commands: `transfer`, `runs_export`, `free_demo`.

The package `running` runs the workflow.
"""
