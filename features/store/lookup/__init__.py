"""How a `Library` gets from a name to a key."""
