"""Storing what the user's `fit` has changed, as data: `difference` encodes the `nodes`, and `patch` restores them.

`trees` converts what an earlier scikit-learn has stored.
"""
