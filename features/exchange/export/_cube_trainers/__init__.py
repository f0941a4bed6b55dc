"""The steps that run the trainers of cubes, one module for each."""
