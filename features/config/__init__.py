"""The config: its schema, its YAML loader, and its resolution into recipes."""
