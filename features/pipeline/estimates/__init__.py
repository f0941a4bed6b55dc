"""Estimates of a run's time, size and memory."""
