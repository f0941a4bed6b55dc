import features

store = features.open("store")
print(store.videos("plaza"))                  # ['train/1', 'train/2', ...]

with store.read("plaza", "test/1", "flow") as flow:
    window = flow["flow"][10:15]              # float32 (5, 2, 240, 320): x and y, in pixels

# %%
with store.read("plaza", "test/1", "boxes") as boxes:
    rows = boxes.table("boxes").frame(10)     # (4, 7): x1, y1, x2, y2, score, label, origin

with store.read_named("plaza/unusual", "scores") as artifact:
    scores = features.Scores(artifact).frames(store.source("plaza", "test/1"))    # (55,)

labels = store.dataset("plaza")["test/1"].labels    # (55,): 1 abnormal, 0 normal, -1 unknown

# %%
clip = features.compute("clip.mp4", flow="dis", boxes="motion", cubes="lbrspr", store="store")
print(clip["flow"]["flow"][:8].shape, clip["cubes"]["cubes"].shape)
