"""Helpers and parts of the benchmarks. Each module directly in `bench` is a benchmark."""
