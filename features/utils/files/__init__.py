"""Paths and files: atomic writes, locks, digests and the operating system's errors."""
