"""What a run has to compute, and how that work is divided among jobs."""
