"""What a model is compared with.

`catalogue` lists the scorers that need no training, and a new one goes there. `flow`, `by_location` and `pixels` have
the measurements of those on motion. `oracles` use the test labels.
"""
