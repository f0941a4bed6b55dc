"""What a model is compared with: scorers that need no training, and oracles that use the labels."""
