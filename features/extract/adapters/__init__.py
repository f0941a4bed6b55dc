"""Adapters for the model libraries of Hugging Face, timm and OpenMMLab."""
