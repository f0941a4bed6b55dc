"""What a run tells its user: notices before it, warnings during it, and its output files."""
