"""Locating a few chunks of a Zarr artifact, at a cost that does not grow with its length."""
