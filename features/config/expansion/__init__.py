"""Entries that stand for several, or for a part."""
