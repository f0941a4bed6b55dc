"""The files behind `scan`, and the tests of whether an entry still holds."""
