import features
with features.open("store").read("plaza", "test/1", "flow") as flow:
    window = flow["flow"][10:15]  # float32 (5, 2, height, width)

# %%
import numpy as np
from features.extract.poses.table import read_people

def shapes(video):  # each person's joints, centred and scaled
    joints = read_people(video.open("poses")).keypoints[:, :, :2]
    joints = joints - joints.mean(1, keepdims=True)
    return joints / (joints.std((1, 2), keepdims=True) + 1)

class OddPose:
    reads = ("poses",)
    def fit(self, videos):  # the normal training videos
        return {"mean": np.concatenate([shapes(video) for video in videos]).mean(0)}
    def score(self, state, video):  # one score per person and frame
        return {"poses": np.square(shapes(video) - state["mean"]).sum((1, 2))}
