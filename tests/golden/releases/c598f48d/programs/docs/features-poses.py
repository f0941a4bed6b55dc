import features
from features.extract.poses.table import read_people

with features.open("store").read("plaza", "test/1", "poses") as artifact:
    print(artifact.table("poses").frame(50))    # (k, 57)
    print(read_people(artifact).keypoints)      # (n, 17, 3), all frames
