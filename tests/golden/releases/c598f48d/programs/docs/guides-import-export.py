from pathlib import Path
from features.datasets.formats import detect, pose_format

path = Path("tests/golden/formats/01_0999_alphapose_tracked_person.json")
poses = detect(path).load(path)     # .people, and warnings in .remarks
poses.people.keypoints              # float64 (n, 17, 3): x, y, score
pose_format("coco").write(poses.people, Path("01_0999.json"))

# %%
from pathlib import Path
import numpy as np
from features.datasets.clip_formats import clip_format, detect
from features.datasets.clip_formats.base import of_array
from features.extract.clips.segments import average_segments

clips = np.ones((48, 10, 2048), np.float32)
files = clip_format("rtfm").write(Path("rtfm"), [("01_001", of_array("01_001", clips))])["01_001"]
loaded = detect(files).load(files, "01_001")     # .rows, .crops, .channels, .read(start, stop)
average_segments(loaded.read(0, 48)).shape       # (32, 10, 2048), RTFM's training input
