import features
from features.extract.poses.table import read_people

store = features.open("store")
with store.read("plaza", "test/1", "poses") as poses, store.read("plaza", "test/1", "tracks") as tracks:
    people = read_people(poses, tracks)          # people.ids, people.keypoints, ...
