"""From frames to a network's batch, as a `View` prescribes."""
