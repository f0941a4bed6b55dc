"""The videos that a model gets, and the progress of its training."""
