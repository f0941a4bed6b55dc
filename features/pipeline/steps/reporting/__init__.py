"""The parts of the step `report`."""
