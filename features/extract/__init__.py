"""Feature extraction: one package per feature, one module per backend."""
