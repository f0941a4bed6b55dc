"""The `unusual` model: per-camera statistics of motion and people, scored as log return periods.

Each cue, such as speed, stationary objects, surges of movement, poses or the time of day, yields a measurement per
frame. A peaks-over-threshold model maps it to the log of its return period: the mean number of seconds of normal video
between measurements at least as high. `CUES` in `recipe.py` lists the cues that a config can select.

Start with `model`. It trains through `fit`, and scores through `scorer`. Both give `blocks` of features to each `cue`.

The packages:

- `cues`: one module for each cue.
- `measurements`: what the cues measure with, such as speeds, the background and people's kinematics.
- `views`: which camera an image shows, and whether its view has moved, frozen or been covered.
"""
