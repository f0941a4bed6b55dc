"""One module for each cue in `recipe.CUES`, the cue of the hour, and the base of those on poses."""
