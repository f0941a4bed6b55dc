"""General utilities: atomic writes, safe readers, tables, formatting and platform calls."""
