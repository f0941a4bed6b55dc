"""Readers of labels, masks and video lists."""
