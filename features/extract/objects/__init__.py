"""The `objects` feature: the velocity, pose and appearance embedding of each box, as used by AI-VAD."""
