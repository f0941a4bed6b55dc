import features

with features.open("store").read("ucsdped2", "Test/Test001", "flow") as artifact:
    flow = artifact["flow"]       # (rows, 2, height, width): x and y, in pixels of the frame
    flow[50:55]                   # float32; reads only these five rows
