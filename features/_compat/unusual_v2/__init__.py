"""Released functions that fit and score `unusual` one whole video at a time. The package itself streams instead."""
