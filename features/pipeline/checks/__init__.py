"""Checks that run at planning time, before any job starts."""
