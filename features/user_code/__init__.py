"""The user's own code: finding, hashing and running it."""
