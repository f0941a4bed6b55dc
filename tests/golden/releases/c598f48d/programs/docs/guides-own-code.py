import numpy as np


def embed(clips):  # uint8 RGB (n, length, height, width, 3) -> float (n, channels)
    change = np.abs(np.diff(clips.mean(4), axis=1))
    return np.stack([(change > level).mean((1, 2, 3)) for level in range(8, 72, 8)], axis=1)


class Distance:
    reads = ("clips",)

    def __init__(self, power=2):
        self.power = power

    def fit(self, videos):  # returns named arrays
        clips = np.concatenate([video.open("clips")["features"][:] for video in videos])
        return {"mean": clips.mean((0, 1))}

    def score(self, state, video):  # one value per frame or per clip; higher is more anomalous
        return (np.abs(video.open("clips")["features"][:] - state["mean"]) ** self.power).sum((1, 2))

# %%
import features

result = features.run("idea.yaml", cores=1)    # further keyword arguments replace config keys
print(result.report, result.failed, [(row["model"], row["micro_auc"]) for row in result.rows])
