"""The reference implementations ("trainers") that an export serves, and the steps that make each one run on it.

`steps` defines the steps, for clips, poses and cubes, and `script_text` turns them into a script. Each trainer of clip
features has one module with its layout and its steps, and one line in `clip_formats.trainers.TRAINERS`.
`bench.trainers` runs the scripts with the real repositories.
"""
