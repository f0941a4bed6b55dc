"""Config entries that stand for several others.

`ablation` lists a feature's variants, and `grid` combines options. `fusion` finds a model's members, and `only` merges
a dataset's own entries into the config.
"""
