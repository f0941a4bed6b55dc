"""The parts of a frame that are excluded from scoring."""
