import numpy as np


class Speed:
    reads = ("flow",)

    def __init__(self, percentile):
        self.percentile = percentile

    def speeds(self, video):
        speeds = np.percentile(np.abs(video.open("flow")["flow"][:]), self.percentile, axis=(1, 2, 3))
        return np.append(speeds, speeds[-1])

    def fit(self, videos):
        return {"mean": np.mean([self.speeds(video).mean() for video in videos])}

    def score(self, state, video):
        return self.speeds(video) - state["mean"]
