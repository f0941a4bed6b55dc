"""The `patches` feature: patch tokens of a vision transformer, for one image per second."""
