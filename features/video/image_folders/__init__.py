"""A folder of images as a video: which files are its frames, their order and their rate."""
