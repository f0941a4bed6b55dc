"""The `poses` feature: the COCO keypoints of every person in each frame."""
