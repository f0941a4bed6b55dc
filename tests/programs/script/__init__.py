"""Tests of the model `script`."""
