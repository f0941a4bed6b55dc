import numpy as np
from features.extract.clips.text import embed_text


class Prompts:
    reads = ("clips",)

    def __init__(self, weights, abnormal, normal):
        self.text = embed_text([abnormal, normal], weights)  # (2, channels)

    def score(self, video):
        clips = video.open("clips")["features"][:].mean(1)
        return clips @ (self.text[0] - self.text[1]) / np.linalg.norm(clips, axis=1)

# %%
def fit(self, videos):
    classes = sorted({video.annotation.category for video in videos if video.annotation.abnormal})
    return {"text": embed_text([f"a video of {name}" for name in classes], self.weights)}
