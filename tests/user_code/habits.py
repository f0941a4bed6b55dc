"""A project with the habits of published repositories, and a plain script that trains it without the pipeline."""

import json
import subprocess
import sys
from pathlib import Path

import cv2
import numpy as np

FILES = {
    # Modes and a seed at import; a cached network, one on a class, and state inside a library.
    "repo/network.py": """
import functools
import torch
from torch import nn

torch.set_default_dtype(torch.float64)
torch.manual_seed(2022)

@functools.cache
def backbone():
    return nn.Linear(12, 4)

class Heads:
    shared = nn.Linear(4, 1)

class Net(nn.Module):
    def __init__(self, args):
        super().__init__()
        self.args, self.describe = args, lambda: args.out
        self.backbone, self.head = backbone(), Heads.shared
        self.gain = torch.networks_built = getattr(torch, "networks_built", 0) + 1

    def forward(self, x):
        return self.head(self.backbone(x).tanh())[:, 0] * self.args.scale * self.gain
""",
    # It is named like a script of the workflow, sets its own seed, has workers, and resumes.
    "repo/train.py": """
import os
import torch
from torch.utils.data import DataLoader, TensorDataset
from network import Net

def train(x, y, args):
    torch.manual_seed(args.seed)
    net, first, last = Net(args), 0, args.out / "last.pt"
    optimiser = torch.optim.SGD(net.parameters(), 0.5)
    loader = DataLoader(TensorDataset(x, y), 8, shuffle=True, num_workers=1, worker_init_fn=print)
    if last.exists():
        first, weights, generator = torch.load(last)
        net.load_state_dict(weights)
        torch.set_rng_state(generator)
    for epoch in range(first, 2):
        for inputs, labels in loader:
            optimiser.zero_grad()
            torch.nn.functional.binary_cross_entropy_with_logits(net(inputs), labels).backward()
            optimiser.step()
        torch.save((epoch + 1, net.state_dict(), torch.get_rng_state()), last)
        print("finished epoch", epoch)
        if os.environ.get("KILL_IN") == args.out.name:
            os.kill(os.getpid(), 9)
    return net
""",
    "repo/scripts/extract.py": """
import torch

def pixels(frames):
    return torch.from_numpy(frames[:, :2, :2].reshape(len(frames), -1) / 128 - 1)
""",
    "idea.py": """
import argparse, sys
import numpy as np
import torch

sys.path.append("repo")
from scripts.extract import pixels
from train import train

class Wrapped:
    reads = ("frames",)
    supervision = "frames"

    def fit(self, videos, seed, checkpoints):
        x = torch.cat([pixels(video.open("frames")["frames"][:]) for video in videos])
        y = np.concatenate([video.annotation.labels(video.frames) for video in videos])
        self.net = train(x, torch.tensor(y).double(), argparse.Namespace(seed=seed, out=checkpoints, scale=2))

    def score(self, video):
        return self.net(pixels(video.open("frames")["frames"][:]))
""",
    "repo/plain.py": """
import argparse, json, pathlib, sys, tempfile
import numpy as np
import torch
from scripts.extract import pixels
from train import train

if __name__ == "__main__":
    seed, training, test = json.loads(sys.argv[1])
    frames = np.load("frames.npz")
    x = torch.cat([pixels(frames[name]) for name in training])
    y = np.concatenate([np.load(f"videos/labels/{name}.npy") for name in training])
    with tempfile.TemporaryDirectory() as out:
        net = train(x, torch.tensor(y).double(), argparse.Namespace(seed=seed, out=pathlib.Path(out), scale=2))
    print(json.dumps({name: net(pixels(frames[name])).tolist() for name in test}))
""",
}
TRAIN, TEST = ["train/a", "train/b"], ["test/c", "test/d", "test/e", "test/f"]


def write_project():
    """Write the code, and labelled videos of noise, to the working folder."""
    for name, text in FILES.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(text)
    random = np.random.default_rng(0)
    frames = {name: random.integers(0, 256, (8, 32, 32, 3), np.uint8) for name in TRAIN + TEST}
    np.savez("frames.npz", **frames)
    for name, images in frames.items():
        Path("videos", name).mkdir(parents=True)
        Path("videos/labels", name).parent.mkdir(parents=True, exist_ok=True)
        np.save(f"videos/labels/{name}.npy", random.permutation(8) < 4)
        for number, image in enumerate(images):
            cv2.imwrite(f"videos/{name}/{number}.png", image[..., ::-1])


def plain_scores(seed, training, test):
    """Train in a new Python, and return video -> scores."""
    command = [sys.executable, "repo/plain.py", json.dumps([seed, training, test])]
    return json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout.splitlines()[-1])
