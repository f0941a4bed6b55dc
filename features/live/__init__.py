"""Live scoring of camera streams, and the alarms that it raises."""
