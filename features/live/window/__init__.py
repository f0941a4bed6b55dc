"""Scores a stream as a run scores its recording, by giving the model a window that holds each frame's context.

context  what the scores depend on, derived from the recipes
frames   the recent frames
rows     a feature that is computed once and kept while it is context; `clips` does the same for clips
scoring  the window itself

Frames are numbered from the start of the stream, or from its last interruption.
"""
