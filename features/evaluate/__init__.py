"""Evaluation of anomaly scores against labels: protocols, metrics and training-free baselines."""
