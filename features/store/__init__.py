"""The content-addressed feature store: keys, artifact formats, atomic commits, manifests and verification."""
