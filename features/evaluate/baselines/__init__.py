"""What a model is compared with.

`catalogue` lists the scorers that need no training, and a new one goes there. `flow` and `by_location` have the
measurements of those on flow and motion, and `pixels` the baseline for runs with neither. `oracles` use test labels.
"""
