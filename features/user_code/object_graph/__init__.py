"""Storing what the user's `fit` has changed, as data."""
