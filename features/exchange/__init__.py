"""Importing, exporting, publishing, viewing and searching stored features, and running other programs on them.

`export.trainers` has all that concerns other papers' code. The models `script` and `repository` are in its `jobs`.
"""
