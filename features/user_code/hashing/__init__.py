"""What planning reads from the user's code without running it."""
