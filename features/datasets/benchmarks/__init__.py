"""Public benchmark datasets, one module each."""
