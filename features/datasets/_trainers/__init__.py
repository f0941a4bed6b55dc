"""The reference implementations ("trainers") that an export serves, and the steps that make each one run on it.

`steps` defines the steps and prints them, for clips, poses and cubes. Each trainer of clip features has one module with
its layout and its steps, and one line in `clip_formats.trainers.TRAINERS`. `bench.trainers` follows the printed steps
with the real repositories.
"""
