"""The figures of a report or a paper."""
