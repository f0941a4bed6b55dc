"""Tests of what a run's models get."""
