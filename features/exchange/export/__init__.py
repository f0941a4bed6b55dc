"""Exports stored features to the file formats of other projects."""
