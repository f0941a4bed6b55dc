"""The `cells` feature: motion and foreground statistics on a grid over each frame."""
