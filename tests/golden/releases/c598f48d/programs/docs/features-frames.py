import features
from features.extract.frames.stored import StoredFrames

frames = StoredFrames(features.open("store").read("ucsdped2", "Test/Test001", "frames"))
frames[10]                    # uint8 (height, width, 3) RGB, with either codec
