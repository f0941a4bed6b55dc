"""The `unusual` model: per-camera statistics of speed, pose and time of day, scored as log return periods.

Each cue (speed, people, time of day) yields a measurement per frame. A peaks-over-threshold model maps it to the log of
its return period: the mean number of seconds of normal video between measurements at least as high.
"""
