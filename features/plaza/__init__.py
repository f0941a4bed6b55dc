"""The synthetic demo dataset: rendered videos of people on a square, with exact ground truth."""

from features.plaza.dataset import Plaza, PlazaOptions
from features.plaza.truth import Person, Truth

__all__ = ["Person", "Plaza", "PlazaOptions", "Truth"]
