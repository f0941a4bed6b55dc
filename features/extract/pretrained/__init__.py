"""Pretrained weights: the catalog, downloads, verification and safe loading."""
