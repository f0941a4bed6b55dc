"""Fixtures for tests that run the whole pipeline."""

from tests.support.lab import finished, lab, narrow_network, template  # noqa: F401
