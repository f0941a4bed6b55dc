"""What a run's evaluation covers, and its key."""
