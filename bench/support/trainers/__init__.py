"""The parts of `bench.trainers`: datasets, the routes to a row, shims, and one driver per repository."""
