"""The trainers of cubes, one module for each."""
