with features.open("store").read("ucsdped2", "Test/Test001", "flow") as artifact:
    flow = artifact["flow"]       # (rows, 2, height, width), pixels of the frame; component 0 is x, 1 is y
    flow[50:55]                   # float32; reads five frames and no more
