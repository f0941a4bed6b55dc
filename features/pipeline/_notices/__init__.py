"""Warnings and caveats."""
