"""Running the user's code apart from the program that calls it."""
