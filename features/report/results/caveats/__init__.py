"""Caveats that are added when results are read or shown."""
