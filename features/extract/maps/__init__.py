"""The `maps` feature: CNN feature maps of each frame."""
