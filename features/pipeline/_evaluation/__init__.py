"""What an evaluation covers, its caveats, and the inputs of its baselines."""
