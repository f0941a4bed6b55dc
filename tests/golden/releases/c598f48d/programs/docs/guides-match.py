import numpy as np
from features.forensics.compare.clips import ClipSet, compare_clips

clips = np.random.default_rng(0).random((20, 10, 64), dtype=np.float32)
result = compare_clips(ClipSet("A", clips), ClipSet("B", clips[:, [5, 6, 7, 8, 9, 0, 1, 2, 3, 4]]))
[finding.said for finding in result.findings if finding.topic == "crops"]
# ["B's crops are A's 5 6 7 8 9 0 1 2 3 4: the frames are mirrored"]
