"""Reading a few chunks of an artifact, at a cost that does not grow with its length."""
