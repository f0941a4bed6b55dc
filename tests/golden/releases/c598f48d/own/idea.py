import numpy as np
import torch
from sklearn.mixture import GaussianMixture
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler
from torch import nn


def rows(*videos):
    return np.concatenate([video.open("clips")["features"][:].mean(1) for video in videos]).astype(np.float32)


class Autoencoder:
    reads = ("clips",)

    def fit(self, videos):
        inputs = torch.from_numpy(rows(*videos))
        self.network = nn.Sequential(nn.Linear(8, 3), nn.BatchNorm1d(3), nn.ReLU(), nn.Dropout(), nn.Linear(3, 8))
        optimiser = torch.optim.SGD(self.network.parameters(), 0.1)
        for _ in range(5):
            optimiser.zero_grad()
            (self.network(inputs) - inputs).square().mean().backward()
            optimiser.step()
        self.network.eval()

    def score(self, state, video):
        inputs = torch.from_numpy(rows(video))
        return (self.network(inputs) - inputs).square().mean(1).detach().numpy()


class Mixture:
    reads = ("clips",)

    def fit(self, videos):
        self.density = make_pipeline(StandardScaler(), GaussianMixture(covariance_type="diag")).fit(rows(*videos))

    def score(self, state, video):
        return -self.density.score_samples(rows(video))
