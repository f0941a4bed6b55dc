"""Metrics, as functions of scores and labels.

- In time: `frame_level`, `video_level`, `segment_map`, `alarm_level`.
- In space: `localisation`, with `object_regions`, and `cells`.
- Of models that name anomaly classes: `class_map`, `classification`.
- Confidence intervals: `intervals`, from `jackknife`.
"""
