"""A run's dataset: its videos, their digests and precomputed files, and their labels."""
