"""A run's events and outages: their complete list, their headline, and their files."""
