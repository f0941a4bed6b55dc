"""The model `script`, which runs the user's own commands.

- `recipe` is its config entry, and `model` its job. That runs each `command` in the copy of the `code`, and records the
  training's `history`.
- `files` decides which files each command gets.
- Outside a job, `data` exports what the commands read, and `outputs` what they have left, with the table of `names`.
"""
