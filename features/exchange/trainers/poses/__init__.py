"""The trainers of tracked poses, one module for each."""
