"""Released functions that the package itself does not call."""
