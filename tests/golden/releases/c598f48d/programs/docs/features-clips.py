import features
from features.extract.clips.table import read_clips

with features.open("store").read("ucf_crime", "test/Arrest001_x264", "clips") as artifact:
    clips = read_clips(artifact)
    print(clips.features[:10].mean(axis=1), clips.start[:10])    # mean over crops; first frames
