"""From scores to events and alarms, and their descriptions in words."""
