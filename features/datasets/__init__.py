"""Datasets: readers of videos, labels and precomputed features in their official layouts."""
