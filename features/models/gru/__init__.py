"""A GRU with spatial attention over CNN feature maps, which localises anomalies in time and space."""
