"""A process of its own for each fold of a model that this package did not write.

Such code may keep its network in a cache, on a class or inside a library, so only a new process forgets a fold.
"""
