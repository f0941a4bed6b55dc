"""From a decoded frame to an upright RGB array."""
