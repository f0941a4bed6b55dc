"""Config files: reading and writing them, and telling generated ones from the user's own.

`yaml_loader` reads, `writer` writes, and `inline` formats a value for a message. `origin` names a generated file,
and `own_configs` decides which files to trust.
"""
