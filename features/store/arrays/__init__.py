"""An artifact's arrays and tables: their specifications, their checks, and the ways to read them."""
