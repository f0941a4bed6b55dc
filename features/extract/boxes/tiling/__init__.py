"""Small people: detection on tiles, and the check that tells users when they need it."""
