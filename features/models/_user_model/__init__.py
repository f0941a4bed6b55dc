"""The model that runs the user's own class: its recipe, its training, and what `fit` and `score` return."""
