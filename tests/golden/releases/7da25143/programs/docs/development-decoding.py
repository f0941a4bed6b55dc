from pathlib import Path
from features.video.reading import make_index, read_blocks
from features.video.sampling import Sampling

index = make_index(Path("clip.mp4"))
for block in read_blocks(Path("clip.mp4"), index, Sampling(), rows=32):
    ...  # uint8 (up to 32, height, width, 3) RGB

# %%
blocks = read_blocks(Path("clip.mp4"), index, Sampling(), rows=32, start=9000, stop=9016)
