"""A run's evaluation. Its `key` covers its `scope`, the `baseline_footage` and the `caveats`."""
