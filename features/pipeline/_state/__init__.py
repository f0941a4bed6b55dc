"""A run, its plan and its keys."""
