"""The 3D networks that the backends load."""
