from pathlib import Path
from features.plaza import Plaza

truth = Plaza(None, Path("work/datasets")).truth("test/1")
truth.boxes(60)               # float32 (people, 4), including occluded parts
truth.tracks(60)              # int64 (people,)
truth.keypoints(60)           # float32 (people, 17, 3): x, y, COCO visibility flag
flow, valid = truth.flow(60)  # float32 (2, h, w) to the next frame; bool (h, w)
truth.mask(60)                # bool (h, w); a frame is abnormal if any pixel is
truth.image(60)               # uint8 (h, w, 3) before noise and compression
