"""Warnings about what does not reach a model: undetected, misplaced or unscored people, and missing crops."""
