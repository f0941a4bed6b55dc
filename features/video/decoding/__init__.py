"""The decoder subprocess. `worker` serves its requests; the others index, seek and decode."""
