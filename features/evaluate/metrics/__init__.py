"""Metrics of frames, videos, segments, regions and alarms, and their confidence intervals."""
