import numpy as np
from features.forensics.compare.clips import ClipSet, compare_clips

clips = np.random.default_rng(0).random((20, 10, 64), dtype=np.float32)
found = compare_clips(ClipSet("ours", clips), ClipSet("theirs", clips[:, [5, 6, 7, 8, 9, 0, 1, 2, 3, 4]]))
[finding.said for finding in found.findings if finding.topic == "crops"]
# ["theirs's crops are ours's 5 6 7 8 9 0 1 2 3 4: the pictures are mirrored"]
