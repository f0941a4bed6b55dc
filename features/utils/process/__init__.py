"""The process: its environment, limits, signals and children."""
