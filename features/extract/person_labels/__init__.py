"""The `person_labels` feature: per-person anomaly labels for training, derived from instance masks."""
