"""Warnings about people who do not reach a model: undetected, imported at the wrong coordinates, or never scored."""
