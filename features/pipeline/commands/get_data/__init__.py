"""`--get-data`: consent for, download and unpacking of the files that a dataset declares."""
