import features

library = features.open("store")                      # or "https://.../store", "s3://bucket/store" with fsspec
for video in library.videos("ucsdped2"):
    with library.read("ucsdped2", video, "flow") as flow:
        window = flow["flow"][10:15]                  # float32 (5, 2, h, w), pixels; reads five chunks
        stored = flow.raw("flow")[10:15]              # int16, 1/64 pixel, as stored

# %%
with features.open("store").read("plaza", "test/1", "flow") as flow:
    group = flow.zarr()
    print(group["flow"].shape, group["flow"][:10].max())
    # dask.array.from_zarr(group["flow"]).std(axis=0).compute()
    # xarray.open_zarr(group.store).flow.max(("component", "y", "x")).compute()

# %%
for variant in library.variants("ucsdped2", "Test/Test001", "boxes"):
    print(variant.configs, variant.recipe["parameters"]["motion"])
library.read("ucsdped2", "Test/Test001", "boxes", recipe={"motion": {"threshold": 25}})
