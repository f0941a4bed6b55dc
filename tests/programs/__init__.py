"""Tests of the models that run another program."""
