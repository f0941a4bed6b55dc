"""The screen that ends `features run`: a short form of `summary.txt`."""
