"""Matching of precomputed poses, boxes, flow and clip features to videos."""
