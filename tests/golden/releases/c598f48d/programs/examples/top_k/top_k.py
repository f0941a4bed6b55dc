"""A weakly supervised model: a small network scores clips, and a video's label supervises its k highest scores."""

import numpy as np
import torch
from torch import nn


def read_clips(video):
    """Return a video's clip features, averaged over crops: float32 (clips, channels)."""
    with video.open("clips") as clips:
        return torch.from_numpy(clips["features"][:].mean(1, dtype=np.float32))


def build_network(channels, hidden):
    """Return a network from standardised clip features to one logit each."""
    return nn.Sequential(nn.Linear(channels, hidden), nn.ReLU(), nn.Dropout(0.5), nn.Linear(hidden, 1), nn.Flatten(0))


class TopK:
    """Multiple instance learning with the mean of each video's top k logits."""

    reads = ("clips",)
    supervision = "videos"

    def __init__(self, device="cpu", k=3, learning_rate=1e-3, epochs=40, batch=32, hidden=64):
        self.device, self.k, self.learning_rate = device, k, learning_rate
        self.epochs, self.batch, self.hidden = epochs, batch, hidden

    def fit(self, videos, log, checkpoints):
        """Train with Adam, and resume after the last finished epoch."""
        bags = [read_clips(video).to(self.device) for video in videos]
        labels = torch.tensor([float(video.annotation.abnormal) for video in videos], device=self.device)
        deviation, mean = torch.std_mean(torch.cat(bags), dim=0)
        scale = 1 / (deviation + 1e-6)
        bags = [(bag - mean) * scale for bag in bags]
        network = build_network(len(mean), self.hidden).to(self.device)
        optimiser = torch.optim.Adam(network.parameters(), self.learning_rate, weight_decay=1e-3)
        seeds = torch.randint(2**31, [self.epochs])  # one per epoch, so that resuming changes nothing

        last, finished = checkpoints / "last.pt", 0
        if last.exists():
            saved = torch.load(last, map_location=self.device)
            network.load_state_dict(saved["network"])
            optimiser.load_state_dict(saved["optimiser"])
            finished = saved["epoch"]
            print(f"resuming after epoch {finished}")

        for epoch in range(finished + 1, self.epochs + 1):
            torch.manual_seed(seeds[epoch - 1])
            loss = self.train_epoch(network, optimiser, bags, labels)
            log(epoch=epoch, loss=loss, done=epoch / self.epochs)
            saved = {"network": network.state_dict(), "optimiser": optimiser.state_dict(), "epoch": epoch}
            torch.save(saved, checkpoints / "next.pt")
            (checkpoints / "next.pt").replace(last)  # a kill never leaves half a file
        return {"network": network.state_dict(), "input": {"mean": mean, "scale": scale}}

    def train_epoch(self, network, optimiser, bags, labels):
        """Take one step per minibatch of videos, and return the mean loss."""
        total = 0.0
        for rows in torch.randperm(len(bags)).split(self.batch):
            batch = [bags[row] for row in rows]
            by_video = network(torch.cat(batch)).split([len(bag) for bag in batch])
            logits = torch.stack([each.topk(min(self.k, len(each))).values.mean() for each in by_video])
            loss = nn.functional.binary_cross_entropy_with_logits(logits, labels[rows])
            optimiser.zero_grad()
            loss.backward()
            optimiser.step()
            total += loss.item() * len(rows)
        return total / len(bags)

    @torch.no_grad()
    def score(self, state, video):
        """Return one logit per clip."""
        mean, scale = state["input"]["mean"], state["input"]["scale"]
        network = build_network(len(mean), self.hidden).to(self.device).eval()
        network.load_state_dict(state["network"])
        return network((read_clips(video).to(self.device) - mean) * scale)
