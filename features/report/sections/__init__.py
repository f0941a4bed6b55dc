"""The parts of the page, other than its results."""
