"""Importing, exporting, publishing, viewing and searching stored features."""
