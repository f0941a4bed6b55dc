"""Live scoring of camera streams, and alarm handling."""
