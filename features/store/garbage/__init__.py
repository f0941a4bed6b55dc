"""Garbage collection. Start with `collection`, which finds and deletes what nothing uses.

`references` reads what the manifests use, `versions` finds the replaced ones, and `active_runs` protects running work.
`keepers` explains why the rest stays.
"""
