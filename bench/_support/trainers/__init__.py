"""The parts of `bench.trainers`: datasets, the reader of printed steps, shims, and one driver per repository."""
