"""Test configuration for the feature extractors."""
