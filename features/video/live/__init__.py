"""The steps between a live source's container and its timed frames; `stream` connects them.

packets  reading, pacing, and skipping what a playlist repeats
arrival  timestamps for sources that send none
backlog  the packets that wait for the model
frames   decoding, and the time of each frame
state    what outlasts a connection

`growing_file` follows a file that is still being recorded.
"""
