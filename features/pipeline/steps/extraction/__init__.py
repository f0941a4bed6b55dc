"""The parts of the step `extract`."""
