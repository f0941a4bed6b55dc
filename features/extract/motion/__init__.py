"""The `motion` feature: mean velocity on a coarse grid of cells."""
