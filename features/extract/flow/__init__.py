"""The `flow` feature: dense optical flow between pairs of frames."""
