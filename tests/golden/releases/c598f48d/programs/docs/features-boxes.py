import features

with features.open("store").read("ucsdped2", "Test/Test001", "boxes") as artifact:
    print(artifact.table("boxes").frame(10))    # (k, 7)
