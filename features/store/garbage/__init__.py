"""Garbage collection. Start with `collection`, which finds and deletes what nothing uses.

`references` reads what the manifests use, `versions` finds the replaced ones, and `active_runs` protects running work.
`one_feature` frees a feature of runs that stay. `keepers` explains why the rest stays.
"""
