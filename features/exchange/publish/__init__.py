"""Publishes a store as a self-contained dataset."""
