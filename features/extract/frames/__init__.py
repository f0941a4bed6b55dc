"""The `frames` feature: frame sampling, resizing and optional storage."""
