import features

store = features.open("store")
with store.read("plaza", "test/1", "flow") as flow:
    window = flow["flow"][10:15]  # float32 (5, 2, height, width)
