"""Future frame prediction: a small U-Net learns to predict normal frames, and its error is the anomaly score.

The idea is from Liu, Luo, Lian and Gao, CVPR 2018. This network is sized for a CPU, and has only the intensity loss.
"""

import torch
from torch import nn
from torch.nn import functional
from torch.utils.data import DataLoader

from features.torch import Shuffled, Windows

PAST = 4  # frames from which the next one is predicted
CELL = 4  # side of a cell of the error maps, in the network's pixels
PATCH = 4  # side of the patch that gives a frame its score, in cells: about a person's height in Ped2


def convolution(inputs, outputs, stride=1):
    """Return a 3 x 3 convolution with its activation."""
    return nn.Sequential(nn.Conv2d(inputs, outputs, 3, stride, padding=1), nn.LeakyReLU(0.1, inplace=True))


class UNet(nn.Module):
    """Maps grey frames (batch, PAST, height, width) to the next one, (batch, 1, height, width)."""

    def __init__(self, width):
        super().__init__()
        self.fine = convolution(PAST, width)
        self.coarse = nn.Sequential(
            convolution(width, 2 * width, stride=2), convolution(2 * width, 2 * width), convolution(2 * width, width)
        )
        self.head = nn.Sequential(convolution(width, width), nn.Conv2d(width, 1, 1))

    def forward(self, past):
        """Predict the change from the last frame, so that the background need not be learnt."""
        last = past[:, -1:]
        changes = 10 * past.diff(dim=1)  # scaled to about the range of the frames
        fine = self.fine(torch.cat([last, changes], dim=1))
        coarse = functional.interpolate(self.coarse(fine), fine.shape[2:])
        return last + self.head(fine + coarse) / 10


class Predictor:
    """A one-class model on frames. `shrink` divides their height and width."""

    reads = ("frames",)

    def __init__(self, device="cpu", seed=0, epochs=6, batch=4, learning_rate=3e-3, width=16, shrink=2):
        self.device, self.seed, self.shrink = device, seed, shrink
        self.epochs, self.batch, self.learning_rate = epochs, batch, learning_rate
        self.network = UNet(width).to(device, memory_format=torch.channels_last)

    def errors(self, windows):
        """Return the squared error of each window's last frame, (batch, 1, height, width)."""
        frames = windows["frames"].to(self.device)  # uint8 RGB (batch, PAST + 1, height, width, 3)
        grey = functional.avg_pool2d(frames[..., 1].float(), self.shrink) / 127.5 - 1  # green is close to luminance
        return (self.network(grey[:, :PAST]) - grey[:, PAST:]).square()

    def fit(self, videos, log, checkpoints):
        """Train with Adam, and resume after the last finished epoch."""
        windows = Windows(videos, ["frames"], length=PAST + 1, stride=1)
        sampler = Shuffled(len(windows), self.seed)
        loader = DataLoader(windows, self.batch, sampler=sampler)
        optimiser = torch.optim.Adam(self.network.parameters(), self.learning_rate)
        schedule = torch.optim.lr_scheduler.CosineAnnealingLR(optimiser, self.epochs * len(loader))
        parts = {"network": self.network, "optimiser": optimiser, "schedule": schedule}

        last = checkpoints / "last.pt"
        if last.exists():
            saved = torch.load(last, map_location="cpu")
            for name, part in (parts | {"sampler": sampler}).items():
                part.load_state_dict(saved[name])

        for epoch in range(sampler.epoch, self.epochs):
            sampler.set_epoch(epoch)
            loss = self.train_epoch(loader, optimiser, schedule)
            log(epoch=epoch + 1, loss=loss, done=(epoch + 1) / self.epochs)
            saved = {name: part.state_dict() for name, part in parts.items()}
            torch.save(saved | {"sampler": sampler.state(len(windows))}, checkpoints / "next.pt")
            (checkpoints / "next.pt").replace(last)  # a kill never leaves half a file

    def train_epoch(self, loader, optimiser, schedule):
        """Take one step per batch, and return the mean loss."""
        total = 0.0
        for windows in loader:
            loss = self.errors(windows).mean()
            optimiser.zero_grad()
            loss.backward()
            optimiser.step()
            schedule.step()
            total += loss.item()
        return total / len(loader)

    @torch.no_grad()
    def score(self, video):
        """Return error maps, and each frame's worst patch: the mean of a whole frame would grow with the crowd."""
        if video.frames <= PAST:
            raise ValueError(f"the video has {video.frames} frames; a prediction needs {PAST + 1}")
        loader = DataLoader(Windows([video], ["frames"], length=PAST + 1, stride=1), self.batch)
        maps = torch.cat(
            [functional.avg_pool2d(self.errors(windows), CELL, ceil_mode=True)[:, 0] for windows in loader]
        )
        unpredicted = maps.new_full((PAST, *maps.shape[1:]), torch.nan)  # these frames take the nearest score
        maps = torch.cat([unpredicted, maps])
        return {"maps": maps, "frames": functional.avg_pool2d(maps, PATCH, stride=1).amax(dim=(1, 2))}
