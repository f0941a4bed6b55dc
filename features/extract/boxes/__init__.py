"""The `boxes` feature: object boxes from a detector, from motion, or from precomputed files."""
