"""Config files: reading and writing them, and telling generated ones from the user's own."""
