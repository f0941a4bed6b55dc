"""The parts of the step `evaluate`."""
