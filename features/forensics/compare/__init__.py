"""Comparison of two artifacts or two sets of precomputed features, with likely causes of the differences."""
