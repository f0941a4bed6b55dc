import torch


def read_clips(video):  # (clips, channels), averaged over crops
    return torch.from_numpy(video.open("clips")["features"][:].mean(1))


class Weak:
    reads = ("clips",)
    supervision = "videos"

    def fit(self, videos, log, checkpoints):
        bags = [read_clips(video) for video in videos]
        labels = torch.tensor([float(video.annotation.abnormal) for video in videos])
        net = torch.nn.Linear(bags[0].shape[1], 1)
        optimiser = torch.optim.SGD(net.parameters(), lr=0.1)
        last, first = checkpoints / "last.pt", 0
        if last.exists():
            first, parameters = torch.load(last)
            net.load_state_dict(parameters)
        for epoch in range(first, 50):
            logits = torch.stack([net(bag).max() for bag in bags])
            loss = torch.nn.functional.binary_cross_entropy_with_logits(logits, labels)
            optimiser.zero_grad()
            loss.backward()
            optimiser.step()
            log(epoch=epoch, loss=loss, done=(epoch + 1) / 50)
            torch.save((epoch + 1, net.state_dict()), checkpoints / "next.pt")
            (checkpoints / "next.pt").replace(last)  # a kill never leaves half a file
        return {"net": net.state_dict()}

    def score(self, state, video):
        clips = read_clips(video)
        net = torch.nn.Linear(clips.shape[1], 1)
        net.load_state_dict(state["net"])
        return net(clips)

# %%
from torch.utils.data import DataLoader

from features.torch import Bags, Windows, collate


def bag_loader(videos):  # batches have "features" and "label"
    return DataLoader(Bags(videos, "clips", segments=32), batch_size=16, shuffle=True)


def window_loader(videos):  # batches have "flow" and "labels"
    return DataLoader(Windows(videos, ["flow"], length=8), batch_size=16, shuffle=True, collate_fn=collate)

# %%
def fit(self, videos, validation):
    labels, best = [video.annotation.abnormal for video in validation], -1
    for epoch in range(50):
        self.train_epoch(videos)
        auc = roc_auc_score(labels, [self.net(read_clips(video)).max().item() for video in validation])
        if auc > best:
            best, parameters = auc, copy.deepcopy(self.net.state_dict())
    self.net.load_state_dict(parameters)

# %%
import tempfile
from pathlib import Path

import features
from idea import Weak

store, model = features.open("store"), Weak()  # after features.run("idea.yaml")
with tempfile.TemporaryDirectory() as folder:
    state = model.fit(store.inputs("plaza", "train"), lambda **values: print(values), Path(folder))
scores = [model.score(state, video) for video in store.inputs("plaza", "test")]

# %%
import numpy as np


class Still:
    reads = ("frames",)

    def fit(self, videos):
        pass

    def score(self, state, video):
        grey = video.open("frames")["frames"][:][:, ::4, ::4].mean(3)
        return np.diff(grey, axis=0, prepend=np.nan) ** 2  # (frames, rows, columns)

# %%
import numpy as np


def speeds(video):  # one value per cube
    return np.abs(video.open("cubes")["flow_cubes"][:]).mean((1, 2, 3, 4))


class Fast:
    reads = ("cubes",)

    def fit(self, videos):
        return {"usual": np.concatenate([speeds(video) for video in videos]).mean()}

    def score(self, state, video):
        return {"cubes": np.abs(speeds(video) - state["usual"])}

# %%
from functools import cache

import torch


@cache  # the function is called many times
def load(weights, device):
    from network import Detector

    net = Detector()
    net.load_state_dict(torch.load(weights, map_location="cpu"))
    return net.to(device).eval()


@torch.no_grad()
def detect(frames, weights, device):
    images = torch.from_numpy(frames).to(device).permute(0, 3, 1, 2) / 255
    return [torch.column_stack([each["boxes"], each["scores"], each["labels"]]) for each in load(weights, device)(images)]
