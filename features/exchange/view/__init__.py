"""Renders stored features over their video."""
