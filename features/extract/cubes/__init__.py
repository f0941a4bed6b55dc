"""The `cubes` feature: spatio-temporal cubes, made by cropping each box from a window of frames and resizing it."""
