"""The `clips` feature: one embedding per short clip of a video, from networks such as I3D and CLIP."""
