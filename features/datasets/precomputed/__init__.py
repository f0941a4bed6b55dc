"""Matches precomputed poses and boxes to videos."""
