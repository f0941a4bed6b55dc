"""The parts of the step `evaluate`.

`baseline_systems` scores the baselines, with `flow_parts` and `frame_differences`. `masked_videos` selects the videos
for localisation, and `class_maps` adds the mAP by class.
"""
