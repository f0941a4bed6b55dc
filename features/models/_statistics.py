"""The names of statistics in stored scores."""

EMPTY_FRAME_SCORE = "empty_frame_score"  # a statistic: the score that an own model's frames without objects were given
# A statistic: video digest -> number of frames that were NaN. In an evaluation: model -> video ID -> that number.
UNSCORED_FRAMES = "unscored_frames"
