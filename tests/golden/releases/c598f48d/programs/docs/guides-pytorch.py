from torch.utils.data import DataLoader

from features.torch import Shuffled, Windows, collate

windows = Windows("store", "plaza", ["flow", "objects"], length=16, stride=8, split="train")
sampler = Shuffled(len(windows), seed=1)
loader = DataLoader(windows, batch_size=8, sampler=sampler, collate_fn=collate, num_workers=4)

# %%
import torch

from features.torch import persons

windows = Windows("store", "plaza", ["poses", "tracks"], length=24, stride=6, split="train")
people = torch.cat([persons(window) for window in windows])    # float32 (people, 24, 17, 3): x, y and score per COCO joint

# %%
from features.torch import Bags

bags = Bags("store", "plaza", "clips", segments=32, split="train")
batch = next(iter(DataLoader(bags, batch_size=2)))    # features (2, 32, crops, channels), label (2,), video

# %%
windows = Windows("store", "lobby", ["frames", "motion"], length=16, root="/my/videos")

# %%
windows = Windows("store", "plaza", ["flow"], unpacked="/scratch/plain")

# %%
from features.torch import Streamed

windows = Windows("https://example.org/store", "plaza", ["flow"])
sampler = Streamed(windows, batch_size=8, workers=4)    # instead of Shuffled; pass the loader's values

# %%
torch.save({"model": model.state_dict(), "sampler": sampler.state(seen)}, "last.pt")    # seen: windows so far in this epoch
sampler.restore(torch.load("last.pt")["sampler"])     # the next iteration yields the remaining windows
