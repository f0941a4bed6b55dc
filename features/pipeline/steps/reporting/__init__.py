"""The parts of the step `report`.

- Without frames: `summary`, `caveats`, `scored_events`.
- With frames: `previews`, with `alarm_clips` and `model_output`; `event_labels`; `feature_section`.
- `partial_report` evaluates and reports if only models failed.
"""
