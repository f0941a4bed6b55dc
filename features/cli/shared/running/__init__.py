"""From a command's arguments to a finished run: its config, its progress and its results."""
