"""Questions about stored artifacts: their origin, differences, size and integrity."""
