"""Tests of the files that a program reads."""
