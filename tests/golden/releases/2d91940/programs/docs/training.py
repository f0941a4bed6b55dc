from torch.utils.data import DataLoader

from features.torch import Shuffled, Windows, collate

windows = Windows("store", "plaza", ["flow", "objects"], length=16, stride=8, split="train")
order = Shuffled(len(windows), seed=1)
loader = DataLoader(windows, batch_size=8, sampler=order, collate_fn=collate, num_workers=4)

# %%
windows = Windows("store", "plaza", ["flow"], unpacked="/scratch/plain")

# %%
from features.torch import Streamed

windows = Windows("https://example.org/store", "plaza", ["flow"])
order = Streamed(windows, batch_size=8, workers=4)    # in place of Shuffled

# %%
import torch

torch.save({"model": model.state_dict(), "order": order.state(seen)}, "last.pt")    # seen: windows of this epoch so far

# %%
order.restore(torch.load("last.pt")["order"])         # the next epoch gives the windows that are left

# %%
import torch

from features.torch import Windows, persons

windows = Windows("store", "plaza", ["poses", "tracks"], length=24, stride=6, split="train")
people = torch.cat([persons(window) for window in windows])    # float32 (people, 24, 17, 3): x, y and score of each joint
