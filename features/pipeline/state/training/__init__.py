"""What a run's models get: their inputs, validation videos and checkpoints."""
